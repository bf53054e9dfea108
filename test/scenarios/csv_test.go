package scenarios

import (
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/testseed"

	"golang.org/x/text/encoding/unicode"
)

// cellPieces are what makes a cell hard to read back.
var cellPieces = []string{
	"", "", "a", "Zoë", "苦惰", "👨‍🔬", "01234", "1,5", "1.000", "-7", "1e5", "true", "null", " ", ",", ";", "\t", "|", `"`, `""`, `\`, "'",
	"\n", "\r\n", "\r", "\v", "\x1b[31m", "=A1", "+49", "-x", "@b", `{"a":1}`, "<b>&",
}

// randomTable returns a header and rows, none of which is empty.
func randomTable(rng *rand.Rand) [][]string {
	names := []string{"id", "Full name", "a,b", "c;d", "two\nlines", `5" disk`, "größe", "No.", "key", "value", "timestamp", "2026"}
	rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	table := [][]string{names[:2+rng.IntN(5)]}

	for range 1 + rng.IntN(60) {
		row := make([]string, len(table[0]))
		for i := range row {
			for range rng.IntN(4) {
				row[i] += cellPieces[rng.IntN(len(cellPieces))]
			}
		}
		row[rng.IntN(len(row))] += "x"
		table = append(table, row)
	}
	return table
}

// saveAsSpreadsheet writes a table in one of the ways in which spreadsheets do.
func saveAsSpreadsheet(rng *rand.Rand, table [][]string) string {
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	separator, lineEnd, quotesAll := pick(",", ";", "\t"), pick("\r\n", "\n", "\r"), rng.IntN(3) == 0
	emptyColumn := pick("", "", separator)

	var lines []string
	for n, row := range table {
		special := separator + "\"\r\n"
		if n == 0 { // a header that fits two separators is an error
			special += ",;"
		}
		cells := slices.Clone(row)
		for i, cell := range cells {
			if quotesAll || strings.ContainsAny(cell, special) {
				cells[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
		}
		lines = append(lines, strings.Join(cells, separator)+emptyColumn)
		if rng.IntN(10) == 0 {
			lines = append(lines, pick("", strings.Repeat(separator, len(row)-1)))
		}
	}

	text := strings.Join(lines, lineEnd) + pick("", lineEnd)
	switch rng.IntN(3) {
	case 0:
		text = "\ufeff" + text
	case 1:
		text, _ = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text) // it is valid
	}
	return text
}

// parseOutput reads what consume prints. Package csv would drop the CR of a line break within a cell.
func parseOutput(t *testing.T, output string) [][]string {
	t.Helper()
	quoted := regexp.MustCompile(`"[^"]*"`)
	output = quoted.ReplaceAllStringFunc(output, func(cell string) string { return strings.ReplaceAll(cell, "\r\n", "\r\r\n") })
	table, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(output, "\ufeff"))).ReadAll()
	fixture.Check(t, err)
	return table
}

func TestASpreadsheetsExportGoesInAndComesOutWithEqualCells(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	c := fixture.Single(t)
	formula := regexp.MustCompile(`^[\x00- ]*[-=+@]`)
	number := regexp.MustCompile(`^-\d+(\.\d+)?(e\d+)?$`)

	for round := range 20 {
		topic, want := fmt.Sprint("table-", round), randomTable(rng)
		file := saveAsSpreadsheet(rng, want)
		c.CreateTopic(topic, 1)
		piped(t, c.User, "produce --input csv "+topic, file, 0)

		var columns strings.Builder
		fixture.Check(t, csv.NewWriter(&columns).WriteAll(want[:1]))
		consume := c.Command("consume -o csv " + topic)
		consume.Args = append(consume.Args, "--columns", columns.String())
		output, err := consume.Output()
		fixture.Check(t, err)

		for _, row := range want {
			for i, cell := range row {
				if formula.MatchString(cell) && !number.MatchString(cell) {
					row[i] = "'" + cell
				}
			}
		}
		if got := parseOutput(t, string(output)); !slices.EqualFunc(got, want, slices.Equal) {
			t.Fatalf("the file %q comes out as\n%q, want\n%q", file, got, want)
		}
	}
}

func TestCSVInputResumesAfterARowThatDoesNotFitItsSchema(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry())
	schema := filepath.Join(t.TempDir(), "order.avsc")
	fixture.Check(t, os.WriteFile(schema, []byte(`{"type":"record","name":"Order","fields":[
		{"name":"id","type":"long"}, {"name":"note","type":["null","string"]},
		{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}`), 0o600))
	c.CreateTopic("orders", 1)
	c.Run("schemas register orders-value -f " + schema)

	const file = "ID;Note;Amount\n01;\"two\nlines\";1,5\n2;;n/a\n3;=A1;-3\n"
	const produce = "produce orders --input csv --key-field ID --decimal-mark ,"
	_, stderr := piped(t, c.User, produce, file, 1)
	fixture.Contains(t, stderr, "value.format=schema")

	_, stderr = piped(t, c.User, produce+" --property value.format=schema", file, 1)
	fixture.Contains(t, stderr, `Line 4, column "Amount"`, "Stored lines: 1-3", "--lines 4-")
	piped(t, c.User, produce+" --property value.format=schema --lines 4-", strings.Replace(file, "n/a", "2", 1), 0)

	want := "\ufeffkey,id,note,amount\r\n" + `"01","1","two` + "\n" + `lines","1.50"` + "\r\n" +
		`"2","2",,"2.00"` + "\r\n" + `"3","3","'=A1","-3.00"` + "\r\n"
	if got := c.Run("consume orders -o csv --columns key,id,note,amount"); got != want {
		t.Errorf("the topic as CSV = %q, want %q", got, want)
	}
	fixture.Contains(t, c.Run("consume orders -o csv -n 1"), "partition,offset,timestamp,key,value,headers\r\n0,0,")
	c.Succeeds("consume orders -o csv --columns id,amont", `no record has the field "amont"`)
}

func TestProduceSaysWhichLineItTakesAsTheHeader(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.CreateTopic("people", 1)

	const file = "\nAnn,Rome\nBo,Oslo\n"
	_, stderr := piped(t, c.User, "produce people --input csv", file, 0)
	fixture.Contains(t, stderr, `Line 2 is taken as the header, with the columns "Ann", "Rome".`)
	_, stderr = piped(t, c.User, "produce people --input csv --header-line 0 --column-names name,city", file, 0)
	fixture.Lacks(t, stderr, "header")
}

func TestARowOfTotalsGetsAWarning(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.CreateTopic("sales", 1)

	const file = "city,amount\nRome,1\nTotal,1\n"
	_, stderr := piped(t, c.User, "produce sales --input csv", file, 0)
	fixture.Contains(t, stderr, "line 3 looks like a row of totals")
	_, stderr = piped(t, c.User, "produce sales --input csv --lines 1-2", file, 0)
	fixture.Lacks(t, stderr, "Warning")
}

func TestKeyFieldTakesTheKeyFromALineOfJSON(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.CreateTopic("orders", 1)

	const lines = `{"id":"ä"}` + "\n\n" + `{"id": 1e9}` + "\n" + `{"id":null}` + "\n"
	_, stderr := piped(t, c.User, "produce orders --key-field id", lines, 1)
	fixture.Contains(t, stderr, `Line 4 has no key`, "--lines 4-")
	fixture.Equal(t, c.Read("orders", 0), `0:ä={"id":"ä"}`, `1:1e9={"id": 1e9}`)

	_, stderr = piped(t, c.User, "produce orders --key-field id", "id,name\n", 1)
	fixture.Contains(t, stderr, "--input csv")
	_, stderr = piped(t, c.User, "produce orders --input csv --key-field id", "id,name\n,Ann\n", 1)
	fixture.Contains(t, stderr, `Line 2 has no key`)
	_, stderr = piped(t, c.User, "produce orders --input csv --key-field di", "id,name\n1,Ann\n", 1)
	fixture.Contains(t, stderr, `no such column`, `"id", "name"`)
}
