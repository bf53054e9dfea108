package restproxy

import (
	"bytes"
	"encoding/json"
	"strings"
)

// maxCheckedDepth bounds the recursion of isCompact. Deeper values are left to json.Compact.
const maxCheckedDepth = 100

// compact validates a JSON text, and removes the white space between its tokens. It keeps the text of
// each number and string, which parsing would round or rewrite. The result may be a part of text.
func compact(text []byte) (compactJSON, error) {
	// Most encoders write no white space but a final newline.
	if trimmed := bytes.Trim(text, " \t\r\n"); isCompact(trimmed) {
		return trimmed, nil
	}

	var out bytes.Buffer
	if err := json.Compact(&out, text); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// isCompact reports whether json.Compact would accept text and change nothing. It is several times
// as fast, and copies nothing. False is always safe.
func isCompact(text []byte) bool {
	rest, ok := skipValue(text, maxCheckedDepth)
	return ok && len(rest) == 0
}

// skipValue returns what follows the value with which text begins, as the functions below do for one kind each.
func skipValue(text []byte, depth int) (rest []byte, ok bool) {
	if len(text) == 0 || depth == 0 {
		return nil, false
	}

	switch text[0] {
	case '"':
		return skipString(text)
	case '[':
		return skipMembers(text[1:], ']', depth)
	case '{':
		return skipMembers(text[1:], '}', depth)
	case 't':
		return bytes.CutPrefix(text, []byte("true"))
	case 'f':
		return bytes.CutPrefix(text, []byte("false"))
	case 'n':
		return bytes.CutPrefix(text, []byte("null"))
	}
	return skipNumber(text)
}

// skipMembers skips the content of an array or an object, and its closing bracket.
func skipMembers(text []byte, closing byte, depth int) (rest []byte, ok bool) {
	if begins(text, closing) {
		return text[1:], true
	}

	for {
		if closing == '}' {
			if text, ok = skipString(text); !ok || !begins(text, ':') {
				return nil, false
			}
			text = text[1:]
		}

		text, ok = skipValue(text, depth-1)
		switch {
		case ok && begins(text, closing):
			return text[1:], true
		case ok && begins(text, ','):
			text = text[1:]
		default:
			return nil, false
		}
	}
}

func skipString(text []byte) (rest []byte, ok bool) {
	if !begins(text, '"') {
		return nil, false
	}

	for i := 1; i < len(text); i++ {
		switch c := text[i]; {
		case c > '"' && c != '\\': // first, because nearly all bytes are such
		case c == '"':
			return text[i+1:], true
		case c < ' ':
			return nil, false
		case c == '\\':
			if !isEscape(text[i+1:]) {
				return nil, false
			}
			i++ // an escaped quote or backslash has no meaning of its own
		}
	}
	return nil, false
}

// isEscape reports whether text may follow a backslash.
func isEscape(text []byte) bool {
	if !begins(text, 'u') {
		return len(text) > 0 && strings.IndexByte(`"\/bfnrt`, text[0]) >= 0
	}
	return len(text) > 4 && len(bytes.TrimLeft(text[1:5], "0123456789abcdefABCDEF")) == 0
}

func skipNumber(text []byte) (rest []byte, ok bool) {
	text = bytes.TrimPrefix(text, []byte("-"))
	if begins(text, '0') {
		text, ok = text[1:], true // no digit may follow
	} else {
		text, ok = skipDigits(text)
	}

	if ok && begins(text, '.') {
		text, ok = skipDigits(text[1:])
	}
	if ok && (begins(text, 'e') || begins(text, 'E')) {
		text = text[1:]
		if begins(text, '+') || begins(text, '-') {
			text = text[1:]
		}
		text, ok = skipDigits(text)
	}
	return text, ok
}

func skipDigits(text []byte) (rest []byte, ok bool) {
	n := 0
	for n < len(text) && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return text[n:], n > 0
}

func begins(text []byte, c byte) bool { return len(text) > 0 && text[0] == c }
