package restproxy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
)

// compactJSON is one value from the output of json.Compact, so it is valid and has no white space
// between its tokens. Its parts are slices of it. Unmarshaling them instead would scan and copy
// each record three more times.
type compactJSON []byte

// isNull is true for an absent value too.
func (v compactJSON) isNull() bool   { return len(v) == 0 || v[0] == 'n' }
func (v compactJSON) isString() bool { return len(v) > 0 && v[0] == '"' }
func (v compactJSON) isArray() bool  { return len(v) > 0 && v[0] == '[' }
func (v compactJSON) isObject() bool { return len(v) > 0 && v[0] == '{' }

// stringLength returns the length of the string with which text begins, with its quotes.
func stringLength(text []byte) int {
	for end := 1; ; end++ {
		end += bytes.IndexByte(text[end:], '"')
		backslashes := end - len(bytes.TrimRight(text[:end], `\`))
		if backslashes%2 == 0 {
			return end + 1
		}
	}
}

// elements yields those of an array. For an object it yields each "name":value.
func (v compactJSON) elements() iter.Seq[compactJSON] {
	return func(yield func(compactJSON) bool) {
		start, depth := 1, 0
		for i := 1; i < len(v)-1; i++ {
			switch v[i] {
			case '"':
				i += stringLength(v[i:]) - 1
			case '[', '{':
				depth++
			case ']', '}':
				depth--
			case ',':
				if depth > 0 {
					continue
				}
				if !yield(v[start:i]) {
					return
				}
				start = i + 1
			}
		}

		if start < len(v)-1 {
			yield(v[start : len(v)-1])
		}
	}
}

// count returns the number of an array's elements.
func (v compactJSON) count() (n int) {
	for range v.elements() {
		n++
	}
	return n
}

// fields sets values[i] to the object's field names[i]. It rejects unknown and repeated fields,
// whose data would be lost without notice.
func (v compactJSON) fields(names []string, values []compactJSON) error {
	if !v.isObject() {
		return errors.New("expected a JSON object")
	}

	for member := range v.elements() {
		length := stringLength(member)
		name, err := member[:length].text()
		if err != nil {
			return err
		}

		i := 0
		for i < len(names) && names[i] != string(name) {
			i++
		}
		switch {
		case i == len(names):
			return fmt.Errorf("unknown field %.60q; the fields are %s", name, strings.Join(names, ", "))
		case values[i] != nil:
			return fmt.Errorf("the field %q appears twice", name)
		}
		values[i] = member[length+1:]
	}
	return nil
}

// text returns the content of a string. It is never nil.
func (v compactJSON) text() ([]byte, error) {
	if !v.isString() {
		return nil, errors.New("expected a string")
	}
	if bytes.IndexByte(v, '\\') < 0 {
		return v[1 : len(v)-1], nil
	}

	var s string
	if err := json.Unmarshal(v, &s); err != nil {
		return nil, err
	}

	// Unmarshal turns half of a surrogate pair into U+FFFD, and reports nothing.
	const replacement = "\ufffd"
	if n := strings.Count(s, replacement); n > 0 {
		sent := bytes.Count(v, []byte(replacement)) + bytes.Count(bytes.ToLower(v), []byte(`\ufffd`))
		if n > sent {
			return nil, errors.New("the string has half of a surrogate pair")
		}
	}
	return []byte(s), nil
}

// withoutNeedlessEscapes returns the value with only the escapes that JSON requires. A key's
// partition then does not depend on the encoder of its sender.
func (v compactJSON) withoutNeedlessEscapes() ([]byte, error) {
	if bytes.IndexByte(v, '\\') < 0 {
		return v, nil
	}

	out := make([]byte, 0, len(v))
	for len(v) > 0 {
		if !v.isString() {
			out, v = append(out, v[0]), v[1:]
			continue
		}
		length := stringLength(v)
		text, err := v[:length].text()
		if err != nil {
			return nil, err
		}
		out, v = appendQuoted(out, text), v[length:]
	}
	return out, nil
}

// appendQuoted writes control characters as Jackson does, which the other proxies use.
func appendQuoted(out, text []byte) []byte {
	const special, letters = "\"\\\b\f\n\r\t", `"\bfnrt`
	out = append(out, '"')
	for _, c := range text {
		switch i := strings.IndexByte(special, c); {
		case i >= 0:
			out = append(out, '\\', letters[i])
		case c < ' ':
			out = fmt.Appendf(out, `\u%04X`, c)
		default:
			out = append(out, c)
		}
	}
	return append(out, '"')
}
