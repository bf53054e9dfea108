package records

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestACellThatASpreadsheetWouldRunStaysText(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": `"'=1+1"`, "+A1": `"'+A1"`, "-1+1": `"'-1+1"`, "@A1": `"'@A1"`, "\t=A1": "\"'\t=A1\"", " \r\n=A1": "\"' \r\n=A1\"", "＝A1": `"'＝A1"`,
		"-1\n=A1": "\"'-1\n=A1\"", "-1.5e3": `"-1.5e3"`, `a",=A1`: `"a"",=A1"`, "\x00=": `"hex 003d"`, "": `""`,
	} {
		if got := string(appendCell(nil, printable([]byte(text)))); got != want {
			t.Errorf("the cell of %q = %q, want %q", text, got, want)
		}
	}
}

func TestFieldsAreFoundByTheirPaths(t *testing.T) {
	const value = `{"n":1.10,"none":null,"empty":"","a":{"com.x.B":{"c":true}},"items":[{"q":1},{},{"q":[2]}],"\u00e4":"\"","x.y":1}`
	for path, want := range map[string]string{
		"n": "1.10", "none": "null", "empty": "", "a.com.x.B.c": "true", "items.q": "[1,[2]]", "n.x": "missing", "a.": "missing", "ä": `"`, "x.y": "1",
	} {
		got := "missing"
		if field := NewFields(path).In([]byte(value))[0]; field != nil {
			got = string(FieldText(field))
		}
		if got != want {
			t.Errorf("field %s = %q, want %q", path, got, want)
		}
	}

	for _, invalid := range []string{"", "n", `{"n":1`, `{"n":1} x`, `{"n":1,}`, `"n"`} {
		if field := NewFields("n").In([]byte(invalid))[0]; field != nil {
			t.Errorf("field n of %q = %s, want none", invalid, field)
		}
	}
}

func TestAColumnTakesTheNamesOfAFilter(t *testing.T) {
	record := Record{Record: &kgo.Record{
		Key:   []byte(`{"Region":"eu","id":1}`),
		Value: []byte(`{"N":1,"n":2,"Who":{"Name":"Zoë"},"key":{"id":3}}`),
	}}
	for name, want := range map[string]string{
		"n": "2", "N": "1", "who.name": "Zoë", "value.n": "2", "VALUE.who.NAME": "Zoë", "key.region": "eu", "key.id": "3", "key.n": "", "region": "",
	} {
		if got := string(FieldText(NewColumns(name).InRecord(record)[0])); got != want {
			t.Errorf("column %s = %q, want %q", name, got, want)
		}
	}
}

func TestChosenColumnsKeepOneMeaning(t *testing.T) {
	for _, c := range []struct {
		name, columns string
		values        []string
		want          string
	}{
		{"a part of the record", "offset,a", []string{`{"a":1}`, `{"a":null}`}, `0,"1"|1,|`},
		{"a field of the same name", "offset", []string{`{"offset":"x"}`, `{}`}, `"x"|""|`},
		{"both, by their prefixes", "record.offset,value.offset,key.id", []string{`{"offset":"x"}`}, `0,"x","7"|`},
		{"a field that the first value lacks", "offset", []string{`{}`, `{"offset":"x"}`}, "choose record.offset or value.offset"},
	} {
		format := ChosenCSV(strings.Split(c.columns, ","))
		var rows []byte
		for i, value := range c.values {
			var err error
			rows, err = format.AppendRow(rows, Record{Record: &kgo.Record{Offset: int64(i), Key: []byte(`{"id":7}`), Value: []byte(value)}})
			if err != nil {
				rows = []byte(err.Error())
			}
		}
		if got := strings.ReplaceAll(string(rows), "\r\n", "|"); !strings.HasSuffix(got, c.want) {
			t.Errorf("%s: rows = %q, want %q", c.name, got, c.want)
		}
	}
}
