package schema

import (
	"fmt"
	"math/big"
	"strings"
	"time"
)

// avroTime describes a logical type that counts units since the epoch, or since midnight.
type avroTime struct {
	unit   time.Duration
	layout string // of fixed width, so that a filter orders times as it orders text
}

func (t *avroType) time() (f avroTime, ok bool) {
	kind, resolution, _ := strings.Cut(strings.TrimPrefix(t.logical, "local-"), "-")
	switch resolution {
	case "millis":
		f = avroTime{time.Millisecond, "15:04:05.000"}
	case "micros":
		f = avroTime{time.Microsecond, "15:04:05.000000"}
	case "nanos":
		f = avroTime{time.Nanosecond, "15:04:05.000000000"}
	default:
		return avroTime{24 * time.Hour, time.DateOnly}, kind == "date"
	}
	if kind == "timestamp" {
		if f.layout = time.DateOnly + "T" + f.layout; !strings.HasPrefix(t.logical, "local-") {
			f.layout += "Z07:00"
		}
	}
	return f, true
}

// format returns false for a value that the layout cannot express.
func (f avroTime) format(n int64) (string, bool) {
	at := time.Unix(n*int64(f.unit/time.Second), 0)
	if perSecond := int64(time.Second / f.unit); perSecond > 0 {
		at = time.Unix(n/perSecond, n%perSecond*int64(f.unit))
	}
	text := at.UTC().Format(f.layout)
	parsed, ok := f.parse(text)
	return text, ok && parsed == n
}

// parse takes any fraction of a second that is a whole number of units.
func (f avroTime) parse(text string) (n int64, ok bool) {
	layout, fraction, _ := strings.Cut(f.layout, ".")
	at, err := time.Parse(layout+strings.TrimLeft(fraction, "0"), text)
	if layout == time.TimeOnly {
		at = at.AddDate(1970, 0, 0)
	}
	perSecond := int64(time.Second / f.unit)
	if perSecond == 0 {
		return at.Unix() / int64(f.unit/time.Second), err == nil
	}
	n = at.Unix()*perSecond + int64(at.Nanosecond())/int64(f.unit)
	return n, err == nil && time.Unix(n/perSecond, n%perSecond*int64(f.unit)).Equal(at)
}

// parseLogical converts the readable form of a date, a time or a UUID to Avro's JSON.
func (t *avroType) parseLogical(text string) (any, bool) {
	if f, ok := t.time(); ok {
		return f.parse(text)
	}
	if t.logical != "uuid" || t.Type != "fixed" || len(text) != 36 {
		return nil, false
	}
	data, err := EncodePlain("uuid", []byte(text))
	runes := make([]rune, len(data))
	for i, b := range data {
		runes[i] = rune(b)
	}
	return string(runes), err == nil
}

// maxDecimal bounds the bytes and the scale of a decimal, whose conversion is not linear.
const maxDecimal = 1 << 16

// appendDecimal appends a two's-complement integer divided by 10^scale as a JSON number.
func appendDecimal(out, unscaled []byte, scale int64) ([]byte, error) {
	if len(unscaled) > maxDecimal || scale > maxDecimal {
		return out, fmt.Errorf("a decimal has more than %d digits", maxDecimal)
	}
	n := new(big.Int).SetBytes(unscaled)
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), n)
		out = append(out, '-')
	}
	digits := n.String()
	switch {
	case scale == 0:
		return append(out, digits...), nil
	case scale < 0:
		return fmt.Appendf(out, "%se%d", digits, -scale), nil
	}
	digits = strings.Repeat("0", max(0, int(scale)+1-len(digits))) + digits
	point := len(digits) - int(scale)
	return append(append(append(out, digits[:point]...), '.'), digits[point:]...), nil
}
