package schema

import (
	"cmp"
	"math/big"
	"strconv"
	"strings"
)

// decimal is the number digits / 10^scale. The work on it does not grow with the scale, as that on a big.Rat would.
type decimal struct {
	negative bool
	digits   string // without leading zeros, so empty for 0
	scale    int
}

// parseDecimal also fails for an exponent beyond 33 bits, but then returns the number with the nearest that fits.
func parseDecimal(text string) (d decimal, ok bool) {
	var err error
	var power int64
	if at := strings.IndexAny(text, "eE"); at >= 0 {
		power, err = strconv.ParseInt(text[at+1:], 10, 33)
		text = text[:at]
	}
	if text, d.negative = strings.CutPrefix(text, "-"); !d.negative {
		text = strings.TrimPrefix(text, "+")
	}

	whole, fraction, _ := strings.Cut(text, ".")
	digits := whole + fraction
	d.digits = strings.TrimLeft(digits, "0")
	d.scale = len(fraction) - int(power)
	return d, digits != "" && strings.Trim(digits, "0123456789") == "" && err == nil
}

// numberOf returns the reduced value of a JSON number.
func numberOf[T ~string | ~[]byte](text T) decimal {
	d, _ := parseDecimal(string(text)) // only the exponent can be wrong, and the nearest compares alike
	return d.reduced()
}

// reduced drops trailing zeros, so that equal numbers are equal values.
func (d decimal) reduced() decimal {
	digits := strings.TrimRight(d.digits, "0")
	if digits == "" {
		return decimal{}
	}
	return decimal{d.negative, digits, d.scale - (len(d.digits) - len(digits))}
}

func (d decimal) sign() int {
	switch {
	case d.digits == "":
		return 0
	case d.negative:
		return -1
	}
	return 1
}

// compare is cmp.Compare for reduced numbers.
func (d decimal) compare(other decimal) int {
	if d.sign() != other.sign() {
		return cmp.Compare(d.sign(), other.sign())
	}

	// If the first digits have the same place, the digits compare as text.
	places := cmp.Compare(len(d.digits)-d.scale, len(other.digits)-other.scale)
	return d.sign() * cmp.Or(places, strings.Compare(d.digits, other.digits))
}

// isMultipleOf takes reduced numbers. The divisor must not be 0.
func (d decimal) isMultipleOf(divisor decimal) bool {
	if d.digits == "" {
		return true
	}
	if d.scale > divisor.scale {
		return false
	}
	if divisor.digits == "1" { // such as 0.01, the most common
		return true
	}

	// A divisor has fewer than four factors 2 or 5 for each digit, so further zeros add none that it needs.
	zeros := min(divisor.scale-d.scale, 4*len(divisor.digits))
	dividend, _ := new(big.Int).SetString(d.digits+strings.Repeat("0", zeros), 10)
	by, _ := new(big.Int).SetString(divisor.digits, 10)
	return dividend.Rem(dividend, by).Sign() == 0
}
