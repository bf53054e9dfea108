// Package jackson reads and quotes JSON as Jackson does, the library with which Kafka, the schema
// registries and the REST proxies read and write theirs. The syntax is left to jsontext.
//
// It has no locks and starts no goroutine.
package jackson

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
)

// lenient leaves repeated names and invalid UTF-8 to the caller. Jackson accepts the former, and also
// the escape of half a surrogate pair, which jsontext counts among the latter.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

var trailingComma = regexp.MustCompile(`^,\s*[]}]`)

// SyntaxError says where a text stops being JSON.
type SyntaxError struct {
	Offset  int
	Pointer string // of the enclosing value, as in RFC 6901
	Cause   error
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("%v, at byte %d", e.Cause, e.Offset) }

// Decoder walks a JSON text in memory. Its first error is sticky: later calls return zero values.
// It needs a call of Reset first, and must not be copied afterwards.
type Decoder struct {
	tokens jsontext.Decoder
	unread bytes.Buffer // jsontext reads this type in place
	text   []byte
	err    *SyntaxError
}

// NewDecoder returns a decoder at the start of a text.
func NewDecoder(text []byte) *Decoder {
	d := new(Decoder)
	d.Reset(text)
	return d
}

// Reset starts on a text, which the decoder neither copies nor changes.
func (d *Decoder) Reset(text []byte) {
	d.text, d.unread, d.err = text, *bytes.NewBuffer(text), nil
	d.tokens.Reset(&d.unread, lenient...)
}

// Err returns the first error, or nil.
func (d *Decoder) Err() *SyntaxError { return d.err }

// Offset returns the end of what has been consumed.
func (d *Decoder) Offset() int { return int(d.tokens.InputOffset()) }

// Depth returns how many arrays and objects are open.
func (d *Decoder) Depth() int { return d.tokens.StackDepth() }

// Peek returns the first byte of the next token, which is '0' for any number. It is 0 after an error.
func (d *Decoder) Peek() byte {
	if d.err != nil {
		return 0
	}
	kind := d.tokens.PeekKind()
	if kind == 0 {
		d.Skip() // to get the error
	}
	return byte(kind)
}

// Skip consumes one token, such as an opening bracket.
func (d *Decoder) Skip() {
	if d.err != nil {
		return
	}
	if _, err := d.tokens.ReadToken(); err != nil {
		d.fail(err)
	}
}

// More reports whether the open array or object has another element, and otherwise leaves it.
func (d *Decoder) More() bool {
	switch d.Peek() {
	case 0, ']', '}':
		d.Skip()
		return false
	}
	return true
}

// Value consumes a whole value or a member's name, and returns that part of the text.
func (d *Decoder) Value() []byte {
	if d.err != nil {
		return nil
	}
	value, err := d.tokens.ReadValue()
	if err != nil {
		d.fail(err)
		return nil
	}

	end := d.Offset()
	return d.text[end-len(value) : end : end]
}

// End follows the top-level value. It returns the first error, and takes anything but white space for one.
func (d *Decoder) End() *SyntaxError {
	if rest := bytes.TrimLeft(d.text[d.Offset():], " \t\r\n"); d.err == nil && len(rest) > 0 {
		d.err = &SyntaxError{Offset: len(d.text) - len(rest), Cause: errors.New("more text follows the top-level value")}
	}
	return d.err
}

func (d *Decoder) fail(err error) {
	d.err = &SyntaxError{Offset: len(d.text), Cause: io.ErrUnexpectedEOF}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		d.err = &SyntaxError{Offset: int(syntax.ByteOffset), Pointer: string(syntax.JSONPointer), Cause: syntax.Err}
	}

	// jsontext calls this comma an invalid start of a value. It is the commonest mistake in an edited file.
	if trailingComma.Match(d.text[d.err.Offset:]) {
		d.err.Cause = errors.New("a comma precedes the closing bracket")
	}
}

// Compact returns a valid value without the white space between its tokens. It keeps the text of each
// number and string, which parsing would round or rewrite. The result may be value itself.
func Compact(value []byte) []byte {
	isNested := len(value) > 0 && (value[0] == '{' || value[0] == '[')
	has := func(c byte) bool { return bytes.IndexByte(value, c) >= 0 }
	if !isNested || !has(' ') && !has('\n') && !has('\t') && !has('\r') {
		return value
	}

	compact := jsontext.Value(value).Clone()
	_ = compact.Compact() // fails only for invalid JSON
	return compact
}
