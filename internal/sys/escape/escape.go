// Package escape makes control characters visible in text that any client can choose, so that they cannot act on a terminal.
package escape

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Controls escapes the control characters of a text, except some.
func Controls(text, except string) string {
	var escaped strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		isControl := unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
		switch {
		case !isControl || strings.ContainsRune(except, r):
			escaped.WriteString(text[:size]) // not r: a buffered writer may split a character
		case r < ' ':
			fmt.Fprintf(&escaped, `\x%02x`, r)
		default:
			fmt.Fprintf(&escaped, `\u%04x`, r) // these occur within JSON strings, which must stay valid
		}
		text = text[size:]
	}
	return escaped.String()
}

// JSON escapes the control characters that package json leaves in strings, such as U+009B.
// A parser gets the same values, and a terminal at the end of a pipe gets no command.
func JSON(document []byte) []byte {
	if !slices.ContainsFunc(document, func(b byte) bool { return b > '~' }) {
		return document
	}
	return []byte(Controls(string(document), "\n"))
}
