package record

import (
	"bytes"
	"slices"
	"testing"
)

func TestLZ4BlocksMustEndAsLiblz4Requires(t *testing.T) {
	start := []byte("\x44abcd\x04\x00") // 4 literals and a match of 8
	// full decodes to 64 KiB: a literal, a long match, a match of 4 and the given literals.
	full := func(literals string) []byte {
		extra := lz4BlockSize - 1 - 19 - 4 - len(literals)
		return slices.Concat([]byte("\x1fa\x01\x00"), bytes.Repeat([]byte{255}, extra/255), []byte{byte(extra % 255)},
			[]byte{0, 1, 0, byte(len(literals) << 4)}, []byte(literals))
	}
	for name, c := range map[string]struct {
		block []byte
		valid bool
	}{
		"only literals":                       {[]byte("\x20ab"), true},
		"five literals after a match":         {slices.Concat(start, []byte("\x50abcde")), true},
		"ends in a match":                     {start, false},
		"ends in a long match":                {[]byte("\x4fabcd\x04\x00\xff\x01"), false},
		"no literals after a match":           {slices.Concat(start, []byte{0}), false},
		"four literals after a match":         {slices.Concat(start, []byte("\x40abcd")), false},
		"full, match 12 bytes before the end": {full("12345678"), true},
		"full, match 11 bytes before the end": {full("1234567"), false},
	} {
		if _, err := appendLZ4Block(nil, c.block, false, lz4BlockSize, 1<<20); (err == nil) != c.valid {
			t.Errorf("%s: decoding error = %v, want valid: %t", name, err, c.valid)
		}
	}
}
