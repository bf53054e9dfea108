// Package properties reads Java properties files and resolves references to
// Kafka's config providers. It is the only parser of the format in this module.
//
// [Parse] is exactly java.util.Properties.load. [Read], [ReadFile] and [Load]
// also accept a file as editors save it. Errors never contain a value, since it
// may be a secret.
package properties

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Entry is one logical line of a properties file.
type Entry struct {
	Key, Value string
	Line       int // where the entry starts, from 1
}

// ErrEscape describes the only syntax error that the format has.
var ErrEscape = errors.New(`malformed \uxxxx encoding: \u must be followed by four hexadecimal digits`)

// Parse reads text as java.util.Properties.load does:
//
//   - \uXXXX is a UTF-16 code unit
//   - lines end with \n, \r or \r\n; blank ones, and those whose first character
//     is # or !, are skipped
//   - a line that ends with an odd number of backslashes goes on in the next,
//     whose leading blanks are dropped, even if that looks like a comment; but a
//     lone backslash counts as a blank line (and, at the end of the file, as an
//     empty key)
//   - a key ends at the first =, : or blank that has no backslash before it; one
//     = or : and the blanks around it are dropped
//   - \t, \n, \r and \f are what they look like; before anything else a
//     backslash is dropped
//
// Entries with a malformed \u escape are returned separately, without a value.
func Parse(text string) (entries, malformed []Entry) {
	lines := splitLines(text)
	for i := 0; i < len(lines); i++ {
		line, first := strings.TrimLeft(lines[i], blanks), i+1
		if isBlankOrComment(line) {
			continue
		}
		if line == `\` {
			if len(lines) <= i+2 && strings.Join(lines[i+1:], "") == "" && !strings.HasSuffix(text, "\r\n") {
				entries = append(entries, Entry{Line: first})
			}
			continue
		}

		var joined strings.Builder
		for continues(line) {
			joined.WriteString(line[:len(line)-1])
			if i, line = i+1, ""; i < len(lines) {
				line = strings.TrimLeft(lines[i], blanks)
			}
		}

		key, value := splitProperty(joined.String() + line)
		key, okKey := unescape(key)
		value, okValue := unescape(value)
		if okKey && okValue {
			entries = append(entries, Entry{key, value, first})
		} else {
			malformed = append(malformed, Entry{Key: key, Line: first})
		}
	}
	return entries, malformed
}

// blanks are what java.util.Properties calls white space within a line.
const blanks = " \t\f"

func isBlankOrComment(line string) bool {
	line = strings.TrimLeft(line, blanks)
	return line == "" || line[0] == '#' || line[0] == '!'
}

// Latin1 converts ISO 8859-1, in which Kafka reads its files, to UTF-8.
func Latin1(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		b.WriteRune(rune(c))
	}
	return b.String()
}

func splitLines(text string) []string {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	return strings.Split(strings.ReplaceAll(text, "\r", "\n"), "\n")
}

func continues(line string) bool {
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
}

func splitProperty(text string) (key, value string) {
	end := len(text)
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' {
			i++
		} else if strings.IndexByte("=:"+blanks, text[i]) >= 0 {
			end = i
			break
		}
	}
	key, value = text[:end], strings.TrimLeft(text[end:], blanks)
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeft(value[1:], blanks)
	}
	return key, value
}

func unescape(s string) (string, bool) {
	if !strings.Contains(s, `\`) {
		return s, true
	}

	var units []uint16
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		i += n
		if r == '\\' && i < len(s) {
			r, n = utf8.DecodeRuneInString(s[i:])
			i += n
			switch r {
			case 't':
				r = '\t'
			case 'n':
				r = '\n'
			case 'r':
				r = '\r'
			case 'f':
				r = '\f'
			case 'u':
				unit, ok := hex4(s[i:])
				if !ok {
					return s, false
				}
				i += 4
				units = append(units, unit)
				continue
			}
		}
		units = utf16.AppendRune(units, r)
	}
	return string(utf16.Decode(units)), true
}

func hex4(s string) (unit uint16, ok bool) {
	if len(s) < 4 {
		return 0, false
	}
	for _, c := range []byte(s[:4]) {
		digit := strings.IndexByte("0123456789abcdef", c|0x20)
		if digit < 0 || c < '0' {
			return 0, false
		}
		unit = unit<<4 | uint16(digit)
	}
	return unit, true
}

// Format returns one line of ASCII that [Parse] reads as this key and value.
func Format(key, value string) string {
	return escape(key, `\ =:#!`) + "=" + escape(value, `\`) + "\n"
}

func escape(s, special string) string {
	var b strings.Builder
	for i, unit := range utf16.Encode([]rune(s)) {
		switch r := rune(unit); {
		case r < ' ' || r > '~':
			fmt.Fprintf(&b, `\u%04X`, unit)
		case strings.ContainsRune(special, r), i == 0 && r == ' ':
			b.WriteString(`\` + string(r))
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
