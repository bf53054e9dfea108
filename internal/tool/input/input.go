// Package input is the strict reader of the JSON and CSV files that commands take.
//
// A file reads the same however an editor or a spreadsheet saved it. Anything
// ambiguous or incomplete is an *Error with the file, the position and the cause:
// no field ever falls back to zero.
//
// A [Table] streams the CSV that produce reads. Its errors name the line, and the option that settles the doubt.
package input

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"unicode"

	"barnabas/internal/java/textfile"
)

// Limits of an input file.
const (
	MaxSize  = 64 << 20
	MaxDepth = 32 // of JSON arrays and objects
)

// Error is a problem in an input file.
type Error struct {
	File         string
	Line, Column int // from 1; 0 if the problem has none
	Cause        string
}

// Error returns FILE:LINE:COLUMN: CAUSE.
func (e *Error) Error() string {
	var position strings.Builder
	position.WriteString(e.File)
	for _, n := range []int{e.Line, e.Column} {
		if n > 0 {
			position.WriteString(":" + strconv.Itoa(n))
		}
	}
	return position.String() + ": " + e.Cause
}

// UnreadableError reports an input file that cannot be opened or read.
type UnreadableError struct{ *fs.PathError }

// Error names the file and the cause.
func (u UnreadableError) Error() string { return fmt.Sprintf("Cannot read %s: %v", u.Path, u.Err) }

// read returns a file as UTF-8 with \n line endings.
func read(file string) ([]byte, error) {
	data, err := textfile.Read(file, MaxSize)
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, UnreadableError{path}
	}
	if bytes.IndexByte(data, '\r') >= 0 {
		data = bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	}
	return data, err
}

// trim removes whitespace and zero-width characters at both ends.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\u200b' || r == '\ufeff' })
}

func integer(name, text string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		return 0, fmt.Errorf("%q must be an integer, found %.40q", name, text)
	case err != nil || n < least || n > most:
		return 0, fmt.Errorf("%q must be between %d and %d, found %.40s", name, least, most, text)
	}
	return n, nil
}
