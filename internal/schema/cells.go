package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"barnabas/internal/java/jackson"
)

// Column converts the cells of a table's column to the JSON that [Schema.Encode] takes for one field.
type Column struct {
	// Field is the name of the field, which may differ from the column's in case.
	Field string
	// DecimalMark is '.' or ','. While it is 0, a point counts as one wherever it cannot separate thousands.
	DecimalMark byte

	cellType
}

// cellType is what a field takes.
type cellType struct {
	types jsonTypes
	// verbatim is set if any text is a value as it stands, with its spaces. Other strings, such as dates, are parsed.
	verbatim bool
	// optional is set if the field may be left out.
	optional bool
	// parse, if set, rewrites a string that is not verbatim.
	parse func(text string) (string, error)
	// check, if set, reports why the field cannot have a JSON value.
	check func(value []byte) error
}

// textCell is the type of a cell that no schema describes.
var textCell = cellType{types: typeString, verbatim: true}

// TextColumn returns a column whose cells stay text.
func TextColumn(name string) *Column { return &Column{Field: name, cellType: textCell} }

// ErrDecimalMark is wrapped by the error for a number whose point or comma has no certain meaning.
var ErrDecimalMark = errors.New("its decimal mark is in doubt")

// Append appends the JSON of a cell. It appends nothing if the field is to be left out.
func (c *Column) Append(out []byte, cell string) ([]byte, error) {
	if c.verbatim && cell != "" {
		return jackson.AppendQuote(out, cell), nil
	}

	cell = strings.TrimSpace(cell)
	if cell == "" {
		return c.appendEmpty(out)
	}
	if c.types&typeNumber != 0 && isNumeral(cell) {
		return c.appendNumber(out, cell)
	}
	if truth, err := strconv.ParseBool(strings.ToLower(cell)); err == nil && c.types&typeBoolean != 0 {
		return strconv.AppendBool(out, truth), nil
	}

	isNested := cell[0] == '{' && c.types&typeObject != 0 || cell[0] == '[' && c.types&typeArray != 0
	isNotFinite := cell == "NaN" || strings.TrimPrefix(cell, "-") == "Infinity"
	switch {
	case isNested && json.Valid([]byte(cell)):
		return append(out, cell...), nil
	case c.types&typeString != 0 && c.parse != nil:
		text, err := c.parse(cell)
		return jackson.AppendQuote(out, text), err
	case c.types&typeString != 0, c.types&typeFraction != 0 && isNotFinite:
		return jackson.AppendQuote(out, cell), nil
	}
	return out, fmt.Errorf("%s is not of the type %s", brief(cell), c.types&^typeNull)
}

// Check reports why the field cannot have a value from Append. It is for finding the column of a row that
// does not encode, and finds none with a JSON Schema, whose own errors name the member.
func (c *Column) Check(value []byte) error {
	if c.check == nil || len(value) == 0 {
		return nil
	}
	return c.check(value)
}

func (c *Column) appendEmpty(out []byte) ([]byte, error) {
	switch {
	case c.types&typeNull != 0:
		return append(out, "null"...), nil
	case c.optional:
		return out, nil
	case c.verbatim:
		return append(out, `""`...), nil
	}
	return out, errors.New("the cell is empty, but the schema's field is neither nullable nor optional")
}

// isNumeral reports whether a cell has only the characters of a number.
func isNumeral(cell string) bool {
	return strings.Trim(cell, "0123456789+-.,eE") == "" && strings.ContainsAny(cell, "0123456789")
}

var (
	mayHaveThousands = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}[.,]\d{3}$`)
	// roundedBySpreadsheet is how a spreadsheet saves a whole number of twelve digits or more, such as an id.
	roundedBySpreadsheet = regexp.MustCompile(`^-?\d[.,]\d{1,5}E\+1[1-9]$`)
)

// appendNumber keeps every digit, and drops what JSON forbids: a plus sign and leading zeros.
func (c *Column) appendNumber(out []byte, cell string) ([]byte, error) {
	text := cell
	if at := strings.IndexAny(cell, ".,"); at >= 0 {
		if err := c.checkMark(cell, cell[at]); err != nil {
			return out, err
		}
		text = cell[:at] + "." + cell[at+1:]
	}
	d, ok := parseDecimal(text)
	if !ok {
		return out, fmt.Errorf("%s is not a number", brief(cell))
	}
	if c.types&typeFraction == 0 { // many readers of JSON take neither 12.0 nor 1e3 as an integer
		if whole, isWhole := d.unscaled(0, maxDecimal); isWhole {
			return append(out, whole...), nil
		}
	}

	if d.negative {
		out = append(out, '-')
	}
	switch {
	case d.scale < 0 || d.scale > len(text):
		return fmt.Appendf(out, "%se%d", padDigits(d.digits, 1), -d.scale), nil
	case d.scale == 0:
		return append(out, padDigits(d.digits, 1)...), nil
	}
	digits := padDigits(d.digits, d.scale+1)
	point := len(digits) - d.scale
	return append(append(append(out, digits[:point]...), '.'), digits[point:]...), nil
}

func padDigits(digits string, least int) string {
	return strings.Repeat("0", max(0, least-len(digits))) + digits
}

// checkMark rejects a number that another country's spreadsheet may have meant otherwise. mark is its first point or comma.
func (c *Column) checkMark(cell string, mark byte) error {
	isWhole := c.types&typeFraction == 0
	switch {
	case strings.Count(cell, ".")+strings.Count(cell, ",") > 1, isWhole && mayHaveThousands.MatchString(cell):
		return fmt.Errorf("%s seems to have a thousands separator; save the numbers without one", brief(cell))
	case isWhole && roundedBySpreadsheet.MatchString(cell):
		return fmt.Errorf("%s has lost digits in a spreadsheet; format the column as text, and save it again", brief(cell))
	case mark == c.DecimalMark, c.DecimalMark == 0 && mark == '.' && !mayHaveThousands.MatchString(cell):
		return nil
	}
	return fmt.Errorf("%s may be a fraction or have a thousands separator, so %w", brief(cell), ErrDecimalMark)
}
