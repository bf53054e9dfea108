package schema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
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
	at, err := parseTime(layout, text, strings.HasSuffix(fraction, "Z07:00"))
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

// parseTime also takes a space for the T of a timestamp, as databases print it. With zoned,
// an offset may follow; without one the time is in UTC.
func parseTime(layout, text string, zoned bool) (at time.Time, err error) {
	const date = len(time.DateOnly)
	if len(text) > date && text[date] == ' ' {
		text = text[:date] + "T" + text[date+1:]
	}
	for _, zone := range []string{"", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " UTC"} {
		if at, err = time.Parse(layout+zone, text); err == nil || !zoned {
			break
		}
	}
	return at, err
}

func (t *avroType) isDecimal() bool { return t.logical == "decimal" || t.logical == "big-decimal" }

// appendLogical encodes the readable form of a time, a UUID or a decimal.
func (t *avroType) appendLogical(out []byte, text string) ([]byte, error) {
	if f, ok := t.time(); ok {
		if n, ok := f.parse(text); ok {
			return binary.AppendVarint(out, n), nil
		}
		example := time.Date(2026, 3, 1, 9, 30, 0, 0, time.UTC).Format(f.layout)
		return nil, fmt.Errorf("expected a number, or text such as %q and no more precise", example)
	}
	if t.isDecimal() {
		d, ok := parseDecimal(text)
		if !ok {
			return nil, errors.New("expected a number such as 12.50")
		}
		return t.appendDecimal(out, d)
	}
	data, err := EncodePlain("uuid", []byte(text))
	if err != nil {
		return nil, errors.New("expected 32 hexadecimal digits")
	}
	return append(out, data...), nil
}

// unscaled returns the integer d * 10^scale, unless it has a fraction or more than precision digits.
func (d decimal) unscaled(scale, precision int) (string, bool) {
	d = d.reduced()
	zeros := scale - d.scale
	switch {
	case d.digits == "":
		return "0", true
	case zeros < 0 || len(d.digits)+zeros > precision:
		return "", false
	case d.negative:
		d.digits = "-" + d.digits
	}
	return d.digits + strings.Repeat("0", zeros), true
}

// appendDecimal encodes a number without rounding it.
func (t *avroType) appendDecimal(out []byte, d decimal) ([]byte, error) {
	scale, precision := t.scale, min(t.precision, maxDecimal)
	if t.logical == "big-decimal" {
		scale, precision = d.scale, maxDecimal
	}
	if d.reduced().scale > scale && d.digits != "" {
		return nil, fmt.Errorf("it has more than %d decimal places", scale)
	}
	digits, ok := d.unscaled(scale, precision)
	if !ok || scale > maxDecimal || scale < math.MinInt32 || t.size > maxDecimal {
		return nil, errOutOfRange
	}
	n, _ := new(big.Int).SetString(digits, 10)
	bits := n.BitLen()
	if n.Sign() < 0 {
		bits = new(big.Int).Not(n).BitLen()
	}
	data := make([]byte, max(bits/8+1, t.size))
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
	}
	switch n.FillBytes(data); {
	case t.kind == "fixed":
		return append(out, data...), nil
	case t.logical == "big-decimal":
		data = binary.AppendVarint(appendSized(nil, data), int64(scale))
	}
	return appendSized(out, data), nil
}

// maxDecimal bounds the bytes and the scale of a decimal, whose conversion is not linear.
const maxDecimal = 1 << 13

// printDecimal appends a two's-complement integer divided by 10^scale as a JSON number.
func printDecimal(out, unscaled []byte, scale int64) ([]byte, error) {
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
