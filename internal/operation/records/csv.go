package records

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ByteOrderMark begins a CSV file. Without it, Excel does not read the file as UTF-8.
const ByteOrderMark = "\uFEFF"

// recordParts are the columns that every record has.
var recordParts = []string{"partition", "offset", "timestamp", "key", "value", "headers"}

// CSV writes decoded records as in RFC 4180, for a spreadsheet.
type CSV struct {
	columns        []csvColumn
	inKey, inValue *Fields
	rows           int64
}

// csvColumn is one of recordParts, or a field. If it could be either, the first record decides.
type csvColumn struct {
	title   string
	isPlain bool    // the title has no quotes
	part    string  // "" for a field
	in      *Fields // nil if it is no field
	index   int     // of its path there
	found   bool    // whether any record has had the field
}

// WholeCSV returns a format with every part of a record, and some fields as [NewColumns] names them.
func WholeCSV(fields []string) *CSV {
	f := &CSV{inKey: NewFields(), inValue: NewColumns(fields...)}
	for _, part := range recordParts {
		if part == "value" {
			f.addFields(fields)
		}
		f.columns = append(f.columns, csvColumn{title: part, isPlain: true, part: part})
	}
	return f
}

// addFields names a field such as "key" as a filter would, "value.key". A program that reads the
// file by its titles would otherwise lose one of two columns.
func (f *CSV) addFields(fields []string) {
	taken := slices.Clone(recordParts)
	for i, title := range fields {
		for slices.Contains(taken, title) {
			title = "value." + title
		}
		taken = append(taken, title)
		f.columns = append(f.columns, csvColumn{title: title, in: f.inValue, index: i})
	}
}

var plainTitle = regexp.MustCompile(`^[\pL_][\pL\pN_.]*$`)

// ChosenCSV returns a format with exactly some columns. A name is a field of the value, or else a part
// of the record. The prefixes "value.", "key." and "record." say which.
func ChosenCSV(names []string) *CSV {
	f := &CSV{inKey: NewFields(), inValue: NewFields()}
	for _, name := range names {
		column, path := csvColumn{title: name, isPlain: plainTitle.MatchString(name), in: f.inValue}, name
		switch prefix, rest, _ := strings.Cut(name, "."); {
		case slices.Contains(recordParts, name):
			column.part = name
		case prefix == "record" && slices.Contains(recordParts, rest):
			column.part, column.in = rest, nil
		case prefix == "key":
			column.in, path = f.inKey, rest
		case prefix == "value":
			path = rest
		}

		if column.in != nil {
			column.index = column.in.add(path)
		}
		f.columns = append(f.columns, column)
	}
	return f
}

// Head returns the row of titles.
func (f *CSV) Head() string {
	var head []byte
	for i, column := range f.columns {
		if i > 0 {
			head = append(head, ',')
		}
		if column.isPlain {
			head = append(head, column.title...)
		} else {
			head = appendCell(head, printable([]byte(column.title)))
		}
	}
	return string(head) + "\r\n"
}

// AppendRow appends a record's row. It fails only if a column would change its meaning.
func (f *CSV) AppendRow(out []byte, r Record) ([]byte, error) {
	start := len(out)
	f.inKey.In(Readable(r.DecodedKey, r.Key))
	f.inValue.InRecord(r)

	for i := range f.columns {
		column := &f.columns[i]
		var field []byte
		if column.in != nil {
			field = column.in.found[column.index]
		}
		if field != nil && column.part != "" && f.rows > 0 {
			return nil, fmt.Errorf("the column %[1]s is ambiguous, because the value at offset %[2]d of partition %[3]d has such a field "+
				"and the first had none; choose record.%[1]s or value.%[1]s", column.part, r.Offset, r.Partition)
		}
		if field != nil {
			column.part, column.found = "", true
		}

		if i > 0 {
			out = append(out, ',')
		}
		if column.part != "" {
			out = appendPart(out, r, column.part)
		} else {
			out = appendField(out, field)
		}
	}

	if len(out) == start { // readers skip an empty line
		out = append(out, `""`...)
	}
	f.rows++
	return append(out, "\r\n"...), nil
}

// AbsentFields returns the columns that no record has had.
func (f *CSV) AbsentFields() (titles []string) {
	for _, column := range f.columns {
		if column.part == "" && !column.found && f.rows > 0 {
			titles = append(titles, column.title)
		}
	}
	return titles
}

func appendPart(out []byte, r Record, part string) []byte {
	switch part {
	case "partition":
		return strconv.AppendInt(out, int64(r.Partition), 10)
	case "offset":
		return strconv.AppendInt(out, r.Offset, 10)
	case "timestamp":
		if !r.HasTimestamp() {
			return out
		}
		return r.Timestamp.UTC().AppendFormat(out, "2006-01-02T15:04:05.000Z")
	case "key":
		return appendCell(out, printable(Readable(r.DecodedKey, r.Key)))
	case "value":
		return appendCell(out, printable(Readable(r.DecodedValue, r.Value)))
	}

	var headers []byte
	for i, h := range r.Headers {
		if i > 0 {
			headers = append(headers, '\n')
		}
		headers = fmt.Appendf(headers, "%s: %s", printable([]byte(h.Key)), printable(h.Value))
	}
	return appendCell(out, headers)
}

// appendField keeps the control characters of a string, such as the vertical tab that some programs have for a line break.
func appendField(out, field []byte) []byte {
	if string(field) == "null" {
		return out
	}
	text := FieldText(field)
	if slices.Contains(text, 0) || !utf8.Valid(text) {
		text = printable(text)
	}
	return appendCell(out, text)
}

// appendCell appends nothing for null, and a pair of quotes for empty text.
func appendCell(out, text []byte) []byte {
	if text == nil {
		return out
	}

	out = append(out, '"')
	if isFormula(text) {
		out = append(out, '\'') // quotes alone do not keep a spreadsheet from running it
	}
	for _, c := range text {
		if c == '"' {
			out = append(out, c)
		}
		out = append(out, c)
	}
	return append(out, '"')
}

// IsBinary reports whether a key, a value or a header is no text that people could read.
func IsBinary(data []byte) bool {
	return !utf8.Valid(data) || slices.ContainsFunc(data, func(c byte) bool { return c < ' ' && c != '\t' && c != '\n' && c != '\r' })
}

// printable returns binary data in hexadecimal, as the web UI shows it.
func printable(data []byte) []byte {
	if IsBinary(data) {
		return hex.AppendEncode([]byte("hex "), data)
	}
	return data
}

var negativeNumber = regexp.MustCompile(`^-\d+(\.\d+)?([eE][-+]?\d+)?$`)

// isFormula reports whether a spreadsheet may run a cell. Some trim spaces and control characters first,
// and some take the full-width signs of East Asian keyboards too.
func isFormula(text []byte) bool {
	trimmed := bytes.TrimLeftFunc(text, func(c rune) bool { return c <= ' ' || unicode.IsSpace(c) || c == '\uFEFF' })
	switch first, _ := utf8.DecodeRune(trimmed); first {
	case '=', '+', '-', '@', '＝', '＋', '－', '＠':
		return !negativeNumber.Match(text)
	}
	return false
}
