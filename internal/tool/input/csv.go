package input

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"

	"barnabas/internal/java/textfile"
)

// Row is a non-blank row of a CSV file. Its fields are trimmed, and empty ones at
// its end are dropped.
type Row struct {
	Fields []string
	File   string
	Line   int
}

// Errorf returns an *Error at the row.
func (r Row) Errorf(format string, args ...any) error {
	return &Error{File: r.File, Line: r.Line, Cause: fmt.Sprintf(format, args...)}
}

// Int returns field i as an integer within bounds.
func (r Row) Int(i int, name string, least, most int64) (int64, error) {
	n, err := integer(name, r.Fields[i], least, most)
	if err != nil {
		return 0, r.Errorf("%v", err)
	}
	return n, nil
}

// ReadCSV calls visit for each row, up to the first error. Fields are separated
// by commas or, if the first row has none, by semicolons or tabs.
func ReadCSV(file string, visit func(Row) error) error {
	data, err := read(file)
	if err != nil {
		return err
	}
	return parseCSV(file, data, visit)
}

// ReadCSVFrom is ReadCSV for a stream, which has a name in errors.
func ReadCSVFrom(r io.Reader, name string, visit func(Row) error) error {
	data, err := textfile.ReadAll(r, MaxSize)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return parseCSV(name, data, visit)
}

func parseCSV(file string, data []byte, visit func(Row) error) error {
	if bytes.IndexByte(data, '"') >= 0 { // package csv rejects blanks after a closing quote
		data = regexp.MustCompile(`(?m)"[ \t]+([,;]|$)`).ReplaceAll(data, []byte(`"$1`))
	}

	reader := csv.NewReader(bytes.NewReader(data))
	reader.Comma, reader.FieldsPerRecord = delimiter(data), -1
	reader.TrimLeadingSpace = reader.Comma != '\t'

	for {
		fields, err := reader.Read()
		if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
			return &Error{file, syntax.Line, syntax.Column, syntax.Err.Error()}
		} else if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		used := 0
		for i := range fields {
			if fields[i] = trim(fields[i]); fields[i] != "" {
				used = i + 1
			}
		}
		if used == 0 {
			continue
		}

		line, _ := reader.FieldPos(0)
		if err := visit(Row{fields[:used], file, line}); err != nil {
			return err
		}
	}
}

func delimiter(data []byte) rune {
	first, _, _ := bytes.Cut(bytes.TrimSpace(data), []byte("\n"))
	for _, r := range ",;\t" {
		if bytes.ContainsRune(first, r) {
			return r
		}
	}
	return ','
}
