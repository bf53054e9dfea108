package cli

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Deserializers are those of org.apache.kafka.common.serialization, and what
// their values look like in text.
var Deserializers = map[string]func([]byte) string{
	"":                      func(b []byte) string { return string(b) },
	"StringDeserializer":    javaString,
	"ByteArrayDeserializer": func(b []byte) string { return string(b) },
	"IntegerDeserializer": func(b []byte) string {
		if len(b) != 4 {
			return fmt.Sprintf("(%d bytes, not 4)", len(b))
		}
		return strconv.Itoa(int(int32(binary.BigEndian.Uint32(b))))
	},
	"LongDeserializer": func(b []byte) string {
		if len(b) != 8 {
			return fmt.Sprintf("(%d bytes, not 8)", len(b))
		}
		return strconv.FormatInt(int64(binary.BigEndian.Uint64(b)), 10)
	},
	"ShortDeserializer": func(b []byte) string {
		if len(b) != 2 {
			return fmt.Sprintf("(%d bytes, not 2)", len(b))
		}
		return strconv.Itoa(int(int16(binary.BigEndian.Uint16(b))))
	},
	"DoubleDeserializer": func(b []byte) string {
		if len(b) != 8 {
			return fmt.Sprintf("(%d bytes, not 8)", len(b))
		}
		return JavaDouble(math.Float64frombits(binary.BigEndian.Uint64(b)))
	},
	"BooleanDeserializer": func(b []byte) string { return strconv.FormatBool(len(b) == 1 && b[0] == 1) },
}

// javaString decodes UTF-8 as Java does: one U+FFFD replaces each incomplete sequence,
// each surrogate and each other invalid byte.
func javaString(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	var text []byte
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		if r == utf8.RuneError && size == 1 {
			size = malformed(b)
		}
		text = utf8.AppendRune(text, r)
		b = b[size:]
	}
	return string(text)
}

// malformed returns how many of the first bytes are read as one U+FFFD.
func malformed(b []byte) int {
	more, from, to := 0, byte(0x80), byte(0xbf) // of the second byte
	switch lead := b[0]; {
	case lead >= 0xc2 && lead <= 0xdf:
		more = 1
	case lead >= 0xe0 && lead <= 0xef:
		more = 2
		if lead == 0xe0 {
			from = 0xa0
		}
	case lead == 0xf0:
		more, from = 3, 0x90
	case lead == 0xf4:
		more, to = 3, 0x8f
	case lead > 0xf0 && lead < 0xf4:
		more = 3
	}
	n := 1
	for n <= more && n < len(b) && b[n] >= from && b[n] <= to {
		n++
		from, to = 0x80, 0xbf
	}
	return n
}

// JavaDouble writes a number as Java's Double.toString for the numbers that
// quotas have.
func JavaDouble(f float64) string {
	abs := f
	if abs < 0 {
		abs = -abs
	}
	if abs != 0 && (abs < 1e-3 || abs >= 1e7) {
		s := strconv.FormatFloat(f, 'E', -1, 64)
		mantissa, exponent, _ := strings.Cut(s, "E")
		if !strings.Contains(mantissa, ".") {
			mantissa += ".0"
		}
		n, err := strconv.Atoi(exponent)
		if err != nil {
			return s
		}
		return mantissa + "E" + strconv.Itoa(n)
	}
	s := strconv.FormatFloat(f, 'f', -1, 64)
	if !strings.Contains(s, ".") {
		s += ".0"
	}
	return s
}
