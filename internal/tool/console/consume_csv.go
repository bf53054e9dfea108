package console

import (
	"bytes"
	"slices"

	"barnabas/internal/operation/records"
	"barnabas/internal/tool/cli"
)

// tableOption returns nil without -o csv.
func tableOption(a *cli.Args) (*records.CSV, error) {
	switch isCSV := a.Text("output") == "csv"; {
	case !isCSV && a.Has("columns"):
		return nil, cli.Usage("--columns needs -o csv.")
	case !isCSV:
		return nil, nil
	case !a.Has("columns"):
		return records.WholeCSV(nil), nil
	case a.Has("verbose"):
		return nil, cli.Usage("--verbose does not go together with --columns. Add partition, offset, timestamp, key or headers to those.")
	}

	names, err := namesOption(a, "columns")
	if err != nil {
		return nil, err
	}
	if slices.Contains(names, "") {
		return nil, cli.Usage("--columns has an empty name.")
	}
	return records.ChosenCSV(names), nil
}

// writeRow puts the titles before the first row, so that a command that fails at its start prints nothing.
func (p *printer) writeRow(r records.Record) error {
	if p.count == 0 {
		p.writeTitles()
	}
	row, err := p.table.AppendRow(p.out.AvailableBuffer(), r)
	if err != nil {
		return err
	}
	return p.writeLine(row)
}

// writeLine takes a row with its CRLF. A terminal would show the CR as an escape.
func (p *printer) writeLine(row []byte) error {
	if p.c.Scrolls {
		row = append(bytes.TrimSuffix(row, []byte("\r\n")), '\n')
	}
	_, err := p.out.Write(row)
	return err
}

func (p *printer) writeTitles() {
	if !p.c.Scrolls {
		p.out.WriteString(records.ByteOrderMark)
	}
	_ = p.writeLine([]byte(p.table.Head())) // the next write, or the flush, repeats the error
}

// endTable completes the output of a query that has succeeded.
func (p *printer) endTable() {
	if p.count == 0 {
		p.writeTitles()
	}
	for _, name := range p.table.AbsentFields() {
		p.bar.End()
		p.c.Warnf("no record has the field %q, so its column is empty.", name)
	}
}
