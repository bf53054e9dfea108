package console

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/client"
	"barnabas/internal/java/jackson"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/input"
)

// sendTable is sendLines for --input csv. It reads the header even if --lines leaves that out.
// A row is selected by its first line.
func (s *sender) sendTable() error {
	c := s.c
	options, err := tableOptions(c.Args)
	if err != nil {
		return err
	}
	table, err := input.OpenTable(&confirmedInput{c: c, in: cli.Interruptible(s.reading, c.In)}, options)
	if err != nil {
		return err
	}
	rows, err := newRowEncoder(c.Args, table, s.reader)
	if err != nil {
		return err
	}
	if options.Names == nil { // a title or a row of text can pass for a header, and only the user can tell
		var quoted []string
		for _, column := range rows.columns {
			quoted = append(quoted, strconv.Quote(column.name))
		}
		c.Notef("Line %d is taken as the header, with the columns %s.", table.HeaderLine, strings.Join(quoted, ", "))
	}
	if table.Doubt != "" && !c.Args.Has(linesOption.Name) {
		c.Warnf("%s", table.Doubt)
	}

	bar := c.Progress("rows stored", 0)
	defer bar.End()
	for s.reading.Err() == nil {
		row, err := table.Next()
		if errors.Is(err, io.EOF) {
			s.complete = !c.Piped // a pipe may have ended only because a signal has ended its writer
			return s.checkInputLength()
		}
		if err == nil {
			err = s.sendRow(table, rows, row)
		}
		if err != nil {
			return err
		}

		s.handled = row.Last
		if c.Keyboard == nil {
			bar.ShowCount(s.results.stored.Load())
		}
	}
	return s.reading.Err()
}

func (s *sender) sendRow(table *input.Table, rows *rowEncoder, row input.RawRow) error {
	switch rest := s.selected.from(row.First); {
	case len(rest) == 0 || rest[0].first > row.Last:
		return nil
	case rest[0].first > row.First:
		return table.CheckQuotes(row)
	}

	cells, err := table.Cells(row)
	if err != nil || cells == nil {
		return err
	}
	object, err := rows.object(cells, row.First)
	if err != nil {
		return err
	}
	if !rows.hasSeenTotal && isTotal(cells[0]) {
		rows.hasSeenTotal = true
		s.c.Warnf("line %d looks like a row of totals, but counts as a record. --lines leaves a row out.", row.First)
	}
	if s.plain && row.First == row.Last && len(object) <= maxPlainLine {
		return s.sendPlain(object, row.First)
	}

	r := &client.Record{Topic: s.topic, Timestamp: time.Now()}
	if r.Value, err = rows.value(object, cells, row.First); err != nil {
		return err
	}
	if r.Key, err = rows.key(cells, row.First); err != nil {
		return err
	}
	return s.send(r, numberRange{row.First, row.Last})
}

// isTotal reports whether a row's first cell is what spreadsheets put before their sums.
func isTotal(cell string) bool {
	cell = strings.TrimSuffix(cell, ":")
	return slices.ContainsFunc([]string{"total", "totals", "subtotal", "grand total", "sum"}, func(label string) bool {
		return len(cell) == len(label) && strings.EqualFold(cell, label)
	})
}

// confirmedInput ends with an error if a signal may have cut its last line short (invariant 1).
type confirmedInput struct {
	c       *cli.Call
	in      io.Reader
	midLine bool
}

// Read implements io.Reader.
func (r *confirmedInput) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	if n > 0 {
		r.midLine = p[n-1] != '\n'
	}
	if errors.Is(err, io.EOF) && r.midLine {
		err = cmp.Or(r.c.ConfirmEndOfInput(), err)
	}
	return n, err
}

// rowEncoder turns the cells of a row into a record's key and value.
type rowEncoder struct {
	reader       *lineReader
	columns      []tableColumn
	keyColumn    *tableColumn // nil without --key-field
	buffer       []byte       // of object
	hasSeenTotal bool
}

// tableColumn is a column that has a name.
type tableColumn struct {
	*schema.Column
	name   string
	index  int    // of its cell
	member []byte // the field's name in JSON, with its colon
}

func newRowEncoder(a *cli.Args, table *input.Table, reader *lineReader) (*rowEncoder, error) {
	// Where the comma separates cells, it is not also the decimal mark.
	var mark byte
	if a.Has("decimal-mark") {
		mark = a.Text("decimal-mark")[0]
	} else if table.Separator == ',' {
		mark = '.'
	}
	if a.Has("decimal-mark") && reader.valueSchema == nil && reader.keySchema == nil {
		return nil, cli.Terse("--decimal-mark needs a schema, such as --property value.format=schema. Without one, every cell stays text.")
	}

	e := &rowEncoder{reader: reader}
	for i, name := range table.Names {
		if name == "" {
			continue
		}
		column, err := e.columnFor(name)
		if err != nil {
			return nil, err
		}
		column.DecimalMark = mark
		e.columns = append(e.columns, tableColumn{column, name, i, append(jackson.AppendQuote(nil, column.Field), ':')})
	}
	if !a.Has("key-field") {
		return e, nil
	}

	name := a.Text("key-field")
	i := slices.IndexFunc(e.columns, func(c tableColumn) bool { return c.name == name })
	if i < 0 {
		i = slices.IndexFunc(e.columns, func(c tableColumn) bool { return c.Field == name })
	}
	if i < 0 {
		return nil, cli.Errorf(`--key-field %s: there is no such column, only "%.500s".`, name, strings.Join(table.Names, `", "`))
	}
	e.keyColumn = &tableColumn{name: e.columns[i].name, index: e.columns[i].index}
	if reader.keySchema != nil {
		column, err := reader.keySchema.WholeColumn()
		if err != nil {
			return nil, cli.Errorf("The key: %v", err)
		}
		column.DecimalMark = mark
		e.keyColumn.Column = column
	}
	return e, nil
}

// columnFor returns the conversion of a column that follows those of e.
func (e *rowEncoder) columnFor(name string) (*schema.Column, error) {
	if e.reader.valueSchema == nil {
		return schema.TextColumn(name), nil
	}

	column, err := e.reader.valueSchema.Column(name)
	if errors.Is(err, schema.ErrNoField) {
		return nil, cli.Errorf("The header does not fit: %v. --column-names renames the columns, and leaves out those with an empty name. "+
			"If a title precedes the header, give the header's number with --header-line.", err)
	}
	if err != nil {
		return nil, cli.Errorf("The value: %v", err)
	}
	if i := slices.IndexFunc(e.columns, func(c tableColumn) bool { return c.Field == column.Field }); i >= 0 {
		return nil, cli.Errorf("The columns %q and %q are both the field %s. --column-names renames them.", e.columns[i].name, name, column.Field)
	}
	return column, nil
}

// object returns a row as JSON, which is valid until the next call.
func (e *rowEncoder) object(cells []string, line int64) (_ []byte, err error) {
	object := append(e.buffer[:0], '{')
	for _, column := range e.columns {
		start := len(object)
		if start > 1 {
			object = append(object, ',')
		}
		object = append(object, column.member...)

		named := len(object)
		if object, err = column.Append(object, cells[column.index]); err != nil {
			return nil, column.explain(line, err)
		}
		if len(object) == named { // the field is left out
			object = object[:start]
		}
	}
	e.buffer = append(object, '}')
	return e.buffer, nil
}

// value returns a copy of a row's object, in the encoding of the value.
func (e *rowEncoder) value(object []byte, cells []string, line int64) ([]byte, error) {
	object = bytes.Clone(object) // an encoder may return its input
	if e.reader.value == nil {
		return object, nil
	}
	value, err := e.reader.value(object)
	if err != nil {
		return nil, e.explainRow(cells, line, err)
	}
	return value, nil
}

// explainRow names the column because of which a row does not encode, if one does by itself.
func (e *rowEncoder) explainRow(cells []string, line int64, cause error) error {
	for _, column := range e.columns {
		value, _ := column.Append(nil, cells[column.index]) // it has succeeded before
		if err := column.Check(value); err != nil {
			return column.explain(line, err)
		}
	}
	return cli.Errorf("Line %d %v", line, cause)
}

// key returns nil without --key-field.
func (e *rowEncoder) key(cells []string, line int64) (any, error) {
	column := e.keyColumn
	if column == nil {
		return nil, nil
	}
	cell := cells[column.index]
	if strings.TrimSpace(cell) == "" {
		return nil, errNoKey(line, column.name)
	}

	if column.Column != nil {
		text, err := column.Append(nil, cell)
		if err != nil {
			return nil, column.explain(line, err)
		}
		cell = string(text)
	}
	return e.reader.key.apply(cell, "key", int(line))
}

func (c *tableColumn) explain(line int64, err error) error {
	advice := ""
	if errors.Is(err, schema.ErrDecimalMark) {
		advice = " Give --decimal-mark . or --decimal-mark , and save the numbers without thousands separators."
	}
	return cli.Errorf("Line %d, column %q: %v.%s", line, c.name, err, advice)
}
