package textfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestAStreamIsConvertedUpToItsFirstFault(t *testing.T) {
	for _, c := range []struct {
		input, want string
		err         error
	}{
		{"", "", nil},
		{"é\n", "é\n", nil},
		{"\xff\xfea\x00\x3d\xd8\x00\xde\n\x00", "\ufeffa\U0001f600\n", nil},
		{"\x00a\x00\n", "a\n", nil},
		{"\x00\x00\xfe\xff\x00\x00\x00a", "\ufeffa", nil},
		{"a\x00\n\x00b", "a\n", ErrEncoding},
		{"a\x00\n\x00\x00\x00", "a\n", ErrEncoding},
		{"\x00\x00\x00\x00\x00\x00", "", ErrEncoding},
	} {
		for _, in := range []io.Reader{strings.NewReader(c.input), iotest.OneByteReader(strings.NewReader(c.input))} {
			got, err := io.ReadAll(NewReader(in))
			if string(got) != c.want || !errors.Is(err, c.err) {
				t.Errorf("text read from %q = %q, %v; want %q, %v", c.input, got, err, c.want, c.err)
			}
		}
	}
}
