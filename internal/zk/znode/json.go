package znode

import (
	"bytes"
	"iter"
	"strconv"
	"unicode/utf8"

	"barnabas/internal/java/jackson"
)

// parser reads a znode's JSON in place. encoding/json is not used because it matches keys
// case-insensitively, accepts invalid UTF-8, and is several times slower, which matters
// when a controller decodes a state node per partition.
//
// The first error is sticky: later calls return zero values.
type parser struct {
	kind string
	in   jackson.Decoder
	key  []byte // last key entered, for messages
	err  error
}

// parse starts on data, the value of a node that is described by kind.
func parse(kind string, data []byte) *parser {
	p := &parser{kind: kind}
	p.in.Reset(bytes.TrimPrefix(data, []byte("\ufeff"))) // Jackson skips a byte order mark
	return p
}

// fail records what is wrong. A syntax error takes its place, since that is then the cause.
func (p *parser) fail(what string) {
	if p.err != nil {
		return
	}
	detail := what + " at byte " + strconv.Itoa(p.in.Offset())
	if syntax := p.in.Err(); syntax != nil {
		detail = syntax.Error()
	}
	if p.key != nil {
		detail = strconv.Quote(string(p.key)) + ": " + detail
	}
	p.err = &DecodeError{Kind: p.kind, Cause: ErrFormat, Detail: detail}
}

// require fails with "missing" unless ok.
func (p *parser) require(ok bool, key string) {
	if p.err == nil && !ok {
		p.err = &DecodeError{Kind: p.kind, Cause: ErrFormat, Detail: strconv.Quote(key) + " is missing"}
	}
}

// open enters an object or array; false if the value is none.
func (p *parser) open(bracket byte, what string) bool {
	if p.in.Peek() != bracket {
		p.fail("expected " + what)
	}
	p.in.Skip()
	return p.err == nil
}

// more reports whether the object or array has another member.
func (p *parser) more() bool {
	more := p.err == nil && p.in.More()
	if p.in.Err() != nil {
		p.fail("invalid JSON")
	}
	return more
}

// value consumes any one value, and returns its text. It is nil after an error.
func (p *parser) value() []byte {
	text := p.in.Value()
	if text == nil || !utf8.Valid(text) {
		p.fail("invalid UTF-8")
	}
	if p.err != nil {
		return nil
	}
	return text
}

func (p *parser) skip() { p.value() }

// fields walks an object. The body must consume each value, if only by skip.
func (p *parser) fields() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for ok := p.open('{', "an object"); ok && p.more(); {
			key := p.rawString()
			if p.err != nil {
				return
			}
			p.key = key
			ok = yield(key)
		}
	}
}

// elements walks an array. The body must consume each value.
func (p *parser) elements() iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		for ok := p.open('[', "an array"); ok && p.more(); {
			ok = yield(struct{}{})
		}
	}
}

// null consumes a null and reports whether there was one.
func (p *parser) null() bool { return p.in.Peek() == 'n' && p.value() != nil }

func (p *parser) integer(bits int) int64 {
	n, err := strconv.ParseInt(string(p.value()), 10, bits)
	if err != nil {
		p.fail("not a " + strconv.Itoa(bits) + "-bit integer")
		return 0
	}
	return n
}

func (p *parser) int32() int32 { return int32(p.integer(32)) }
func (p *parser) int64() int64 { return p.integer(64) }

// decimal reads an integer that is written as a JSON string.
func (p *parser) decimal() int64 {
	n, err := strconv.ParseInt(p.string(), 10, 64)
	if err != nil {
		p.fail("not a decimal string")
		return 0
	}
	return n
}

// timestamp reads milliseconds. Kafka never reads a timestamp back, so any value is
// accepted, and a non-number counts as 0.
func (p *parser) timestamp() int64 {
	text := p.value()
	if bytes.HasPrefix(text, []byte(`"`)) {
		text, _ = jackson.Unquote(text)
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

func (p *parser) int32s() []int32 {
	list := []int32{}
	for range p.elements() {
		list = append(list, p.int32())
	}
	return list
}

func (p *parser) strings() []string {
	list := []string{}
	for range p.elements() {
		list = append(list, p.string())
	}
	return list
}

func (p *parser) string() string { return string(p.rawString()) }

// rawString returns the text of a string; without escapes it is a part of data.
func (p *parser) rawString() []byte {
	quoted := p.value()
	if len(quoted) == 0 || quoted[0] != '"' {
		p.fail("expected a string")
		return nil
	}
	text, _ := jackson.Unquote(quoted) // Kafka can write half of a surrogate pair, and the node must open
	return text
}

// appendString appends s as a JSON string. Invalid UTF-8 becomes U+FFFD.
func appendString(dst []byte, s string) []byte {
	if !utf8.ValidString(s) {
		s = string([]rune(s))
	}
	return jackson.AppendQuote(dst, s)
}

func appendInt(dst []byte, n int64) []byte { return strconv.AppendInt(dst, n, 10) }

// appendDecimal appends n as a JSON string (invariant 4).
func appendDecimal(dst []byte, n int64) []byte {
	return append(strconv.AppendInt(append(dst, '"'), n, 10), '"')
}

func appendInt32s(dst []byte, list []int32) []byte {
	dst = append(dst, '[')
	for i, n := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendInt(dst, int64(n), 10)
	}
	return append(dst, ']')
}

func appendStrings(dst []byte, list []string) []byte {
	dst = append(dst, '[')
	for i, s := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendString(dst, s)
	}
	return append(dst, ']')
}
