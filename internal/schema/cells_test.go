package schema

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// cellSchemas have the same fields, as far as each format can.
var cellSchemas = map[string]string{
	"row.avsc": `{"type":"record","name":"Row","fields":[
		{"name":"id","type":"long"}, {"name":"zip","type":["long","string"]}, {"name":"count","type":["null","int"]},
		{"name":"price","type":"double"}, {"name":"paid","type":"boolean"}, {"name":"tags","type":{"type":"array","items":"string"}},
		{"name":"at","type":["null",{"type":"long","logicalType":"timestamp-millis"}]},
		{"name":"day","type":{"type":"int","logicalType":"date"}}, {"name":"note","type":"string","default":"none"},
		{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}}]}`,
	"row.json": `{"$ref":"#/$defs/row","$defs":{"id":{"type":"integer"},"row":{"required":["id"],"additionalProperties":false,"properties":{
		"id":{"$ref":"#/$defs/id"}, "zip":{"type":["integer","string"]}, "count":{"oneOf":[{"type":"null"},{"type":"integer"}]},
		"price":{"type":"number"}, "paid":{"enum":[true,false]}, "tags":{"type":"array"},
		"day":{"type":"string","format":"date"}, "at":{"anyOf":[{"type":"null"},{"type":"string","format":"date-time"}]}}}}}`,
	"row.proto": `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
		message Row { int64 id = 1; string zip = 2; google.protobuf.Int32Value count = 3; double price = 4; bool paid = 5;
			repeated string tags = 6; google.protobuf.Timestamp at = 7; }`,
}

func TestASchemasTypesConvertCells(t *testing.T) {
	const all = "avsc json proto"
	cases := []struct {
		formats, column, cell string
		mark                  byte
		want, wantError       string
	}{
		{formats: all, column: "ID", cell: " +09007199254740993 ", want: "9007199254740993"},
		{formats: all, column: "id", cell: "12.0", want: "12"},
		{formats: all, column: "zip", cell: "01234", want: `"01234"`},
		{formats: all, column: "price", cell: "-.50", want: "-0.50"},
		{formats: all, column: "price", cell: "1.25E+03", want: "125e1"},
		{formats: all, column: "price", cell: "1,234", mark: ',', want: "1.234"},
		{formats: all, column: "price", cell: "1.234", mark: '.', want: "1.234"},
		{formats: all, column: "paid", cell: "TRUE", want: "true"},
		{formats: all, column: "tags", cell: `["a"]`, want: `["a"]`},
		{formats: "avsc json", column: "count", want: "null"},
		{formats: "proto", column: "count", want: ""},
		{formats: "avsc", column: "note", want: `""`},
		{formats: "avsc", column: "amount", cell: "12345678901234567890.10", want: "12345678901234567890.10"},
		{formats: "avsc json", column: "day", cell: "2026-03-01", want: `"2026-03-01"`},
		{formats: "json proto", column: "at", cell: "2026-03-01 09:30:00.5+01", want: `"2026-03-01T09:30:00.5+01:00"`},

		{formats: all, column: "other", wantError: "no field"},
		{formats: all, column: "id", wantError: "empty"},
		{formats: all, column: "id", cell: "1.000", mark: '.', wantError: "thousands separator"},
		{formats: all, column: "id", cell: "1.23457E+15", wantError: "lost digits"},
		{formats: all, column: "price", cell: "1.234", wantError: "decimal mark"},
		{formats: all, column: "price", cell: "1,5", wantError: "decimal mark"},
		{formats: all, column: "price", cell: "1.234", mark: ',', wantError: "decimal mark"},
		{formats: all, column: "price", cell: "1,234.5", wantError: "thousands separator"},
		{formats: all, column: "price", cell: "12 kg", wantError: "not of the type number"},
		{formats: "avsc proto", column: "count", cell: "3000000000", wantError: "not a valid"},
		{formats: all, column: "at", cell: "46082", wantError: "not a date or time"},
		{formats: "avsc json", column: "day", cell: "01/02/2026", wantError: "2026-03-14"},
		{formats: "avsc", column: "amount", cell: "0.125", wantError: "decimal places"},
	}

	for name, text := range cellSchemas {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := Load(file)
		if err != nil {
			t.Fatal(err)
		}

		for _, c := range cases {
			if !strings.Contains(c.formats, filepath.Ext(name)[1:]) {
				continue
			}
			var got []byte
			column, err := s.Column(c.column)
			if err == nil {
				column.DecimalMark = c.mark
				got, err = column.Append(nil, c.cell)
			}
			if err == nil {
				err = column.Check(got)
			}

			switch {
			case c.wantError == "" && (err != nil || string(got) != c.want):
				t.Errorf("%s: %q in %s = %s (%v), want %s", name, c.cell, c.column, got, err, c.want)
			case c.wantError != "" && (err == nil || !strings.Contains(err.Error(), c.wantError)):
				t.Errorf("%s: %q in %s = %s (%v), want an error with %q", name, c.cell, c.column, got, err, c.wantError)
			}
		}
	}
}

func TestAnEarlierCellDoesNotSettleTheDecimalMark(t *testing.T) {
	column := &Column{types: typeNumber}
	if _, err := column.Append(nil, "1.5"); err != nil {
		t.Fatal(err)
	}
	if got, err := column.Append(nil, "1.234"); !errors.Is(err, ErrDecimalMark) {
		t.Errorf("1.234 after 1.5 = %s (%v), want the error for the decimal mark", got, err)
	}
}
