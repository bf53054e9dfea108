package restproxy

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/java/jackson"
)

// jsonValue is a part of a body that has one valid JSON value. It is nil for an absent field.
type jsonValue []byte

// isNull is true for an absent value too.
func (v jsonValue) isNull() bool { return len(v) == 0 || v[0] == 'n' }

// readFields consumes an object. For its field names[i] it calls read(i), which must consume the value.
// It rejects unknown and repeated fields, whose data would be lost without notice.
func readFields(in *jackson.Decoder, names []string, read func(i int) error) error {
	if in.Peek() != '{' {
		return errors.New("expected a JSON object")
	}

	var seen uint // has a bit for each name
	for in.Skip(); in.More(); {
		name, err := jsonValue(in.Value()).text()
		if err != nil {
			return err
		}

		i := slices.Index(names, string(name))
		switch {
		case i < 0:
			return fmt.Errorf("unknown field %.60q; the fields are %s", name, strings.Join(names, ", "))
		case seen&(1<<i) != 0:
			return fmt.Errorf("the field %q appears twice", name)
		}
		seen |= 1 << i
		if err := read(i); err != nil {
			return err
		}
	}
	return nil
}

// readValues consumes an object, and sets values[i] to its field names[i].
func readValues(in *jackson.Decoder, names []string, values []jsonValue) error {
	return readFields(in, names, func(i int) error {
		values[i] = in.Value()
		return nil
	})
}

// text returns the content of a string. It is never nil.
func (v jsonValue) text() ([]byte, error) {
	if len(v) == 0 || v[0] != '"' {
		return nil, errors.New("expected a string")
	}
	text, err := jackson.Unquote(v)
	if err != nil {
		return nil, fmt.Errorf("the string has %w", err)
	}
	return text, nil
}

// withoutNeedlessEscapes returns the value with only the escapes that JSON requires. A key's
// partition then does not depend on the encoder of its sender.
func (v jsonValue) withoutNeedlessEscapes() ([]byte, error) {
	if bytes.IndexByte(v, '\\') < 0 {
		return v, nil
	}

	out, copied := make([]byte, 0, len(v)), 0
	for in := jackson.NewDecoder(v); in.Peek() != 0; {
		if in.Peek() != '"' {
			in.Skip()
			continue
		}
		quoted := jsonValue(in.Value())
		text, err := quoted.text()
		if err != nil {
			return nil, err
		}
		out = jackson.AppendQuote(append(out, v[copied:in.Offset()-len(quoted)]...), text)
		copied = in.Offset()
	}
	return append(out, v[copied:]...), nil
}
