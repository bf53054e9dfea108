package jackson

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strings"
)

// ErrSurrogate is the error for a string that has no encoding in UTF-8.
var ErrSurrogate = errors.New("half of a surrogate pair")

// Unquote returns the content of a string that a [Decoder] has read. It is never nil, and without escapes a part
// of quoted. With escapes, U+FFFD replaces half a surrogate pair or invalid UTF-8, and the error is [ErrSurrogate].
func Unquote(quoted []byte) ([]byte, error) {
	if len(quoted) >= 2 && bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1], nil
	}

	text, err := jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted)
	if err != nil {
		return text, ErrSurrogate
	}
	return text, nil
}

// AppendQuote appends text as a JSON string, with only the escapes that JSON requires. Their hexadecimal
// digits are in upper case, unlike jsontext's. The partitions of keys and the identities of schemas depend on that.
func AppendQuote[Text string | []byte](out []byte, text Text) []byte {
	const special, letters = "\"\\\b\f\n\r\t", `"\bfnrt`
	out = append(out, '"')
	for _, c := range []byte(text) {
		if c >= ' ' && c != '"' && c != '\\' {
			out = append(out, c)
		} else if i := strings.IndexByte(special, c); i >= 0 {
			out = append(out, '\\', letters[i])
		} else {
			out = fmt.Appendf(out, `\u%04X`, c)
		}
	}
	return append(out, '"')
}
