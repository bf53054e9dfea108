package input

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// readTable returns each row as "LINES:name=cell,...", up to the first error.
func readTable(in io.Reader, options TableOptions) (rows []string, err error) {
	table, err := OpenTable(in, options)
	for err == nil {
		var row RawRow
		var cells []string
		if row, err = table.Next(); err == nil {
			cells, err = table.Cells(row)
		}

		var pairs []string
		for i, cell := range cells {
			if name := table.Names[i]; name != "" {
				pairs = append(pairs, name+"="+cell)
			}
		}
		if pairs != nil {
			rows = append(rows, fmt.Sprintf("%d-%d:%s", row.First, row.Last, strings.Join(pairs, ",")))
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return rows, err
}

func TestATableReadsAsItWasMeant(t *testing.T) {
	for _, c := range []struct {
		name, file string
		options    TableOptions
		want       string
	}{
		{"line breaks in cells", "a,b\r\n\"1\r\n2\",\"3\r4\"\r\n5,6", TableOptions{}, "2-4:a=1\r\n2,b=3\r4 5-5:a=5,b=6"},
		{"CR as the line end", "a;b\r1,5;2\r", TableOptions{}, "2-2:a=1,5,b=2"},
		{"spaces in cells", "a ,b\n 1, 2 \n", TableOptions{}, "2-2:a= 1,b= 2 "},
		{"a space after every separator", "a, b\n1, \"2, 3\"\n", TableOptions{}, "2-2:a=1,b=2, 3"},
		{"empty rows and columns", "\n;;\na;b;\n1;;\n;;\n  \n\x1a", TableOptions{}, "4-4:a=1,b="},
		{"a line for Excel", "sep=;\na,b;c\n1;2\n", TableOptions{}, "3-3:a,b=1,c=2"},
		{"one column", "a\n\"1,5\"\na\n", TableOptions{}, "2-2:a=1,5 3-3:a=a"},
		{"one column and an empty one", "a,\n1,\n", TableOptions{HeaderLine: 1}, "2-2:a=1"},
		{"years as names", "city,2025\nRome,1\n", TableOptions{}, "2-2:city=Rome,2025=1"},
		{"a title with a quote", "5\" disks\n\na,b\n1,2\n", TableOptions{HeaderLine: 3}, "4-4:a=1,b=2"},
		{"a given separator", "a,b;c\n1;2\n", TableOptions{Separator: ';'}, "2-2:a,b=1,c=2"},
		{"no header", "1,2\n3,4\n", TableOptions{HeaderLine: NoHeader, Names: []string{"a", "b"}}, "1-1:a=1,b=2 2-2:a=3,b=4"},
		{"other names", "a,a,a\n1,2,3\n", TableOptions{Names: []string{"a", "", "c"}}, "2-2:a=1,c=3"},
	} {
		for _, in := range []io.Reader{strings.NewReader(c.file), iotest.OneByteReader(strings.NewReader(c.file))} {
			rows, err := readTable(in, c.options)
			if got := strings.Join(rows, " "); err != nil || got != c.want {
				t.Errorf("%s: rows = %q (%v), want %q", c.name, got, err, c.want)
			}
		}
	}
}

func TestATableInDoubtFailsBeforeItsFirstRow(t *testing.T) {
	for _, c := range []struct{ name, file, want string }{
		{"a title", "Report\na,b\n1,2\n", "--header-line"},
		{"a title above semicolons", "Report\na;b\n1;2\n", "--header-line"},
		{"a title of several lines", "Report\nby Ann\na\tb\n1\t2\n", "--header-line"},
		{"a title with a comma", "Report, March\na;b\n1;2\n", "--header-line"},
		{"a title that a spreadsheet has padded", "Report,,\n,,\na,b,c\n", "--header-line"},
		{"a title above one column", "Report\n\na\n1\n", "--header-line"},
		{"details of the export", "Report,Sales\nBy,Ann\na,b,c\n1,2,3\n", "--header-line"},
		{"no header", "1,Ann\n2,Bo\n", "--header-line 0"},
		{"a repeated column", "a,b,a \n1,2,3\n", "--column-names"},
		{"a column without a name", ",a\n0,1\n", "--column-names"},
		{"two separators", "a,b;c\n1,2;3\n", "--column-separator ',' or ';'"},
		{"one column with a decimal comma", "a\n1,5\n", "--column-separator ';'"},
		{"a separator without quotes", "a,b\n1,5,\n", "needs quotes"},
		{"a short row", "a,b\n1\n", "line 2 has only 1 of the 2 cells"},
		{"joined files", "a,b\n\ufeffb,a\n", "line 2 repeats the header"},
		{"a stray quote", "a,b\n5\" disk,1\n2,3\n", "line 2 has a quote"},
		{"an open quote", "a,b\n\"1,2\n3,4\n", "line 2 has a quote"},
		{"an open quote in a large file", "a,b\n\"" + strings.Repeat("1,2\n", maxRow/4), "line 2 begins a row of over 8 MiB"},
		{"Windows-1252", "a,b\nZo\xeb,1\n", "CSV UTF-8"},
		{"Windows-1252 after a byte order mark", "\ufeffa,b\nZo\xeb,1\n", "CSV UTF-8"},
		{"UTF-16 without a byte order mark", "a\x00,\x00b\x00\n\x00", "UTF-8"},
		{"nothing", "\n", "the input is empty"},
	} {
		rows, err := readTable(strings.NewReader(c.file), TableOptions{})
		if err == nil || !strings.Contains(err.Error(), c.want) || len(rows) > 0 {
			t.Errorf("%s: rows = %q and error = %v, want no row and an error with %q", c.name, rows, err, c.want)
		}
	}
}

func TestAPaddedTitleFailsHoweverTheInputArrives(t *testing.T) {
	for _, file := range []string{
		"Report,,\nby Ann,,\na,b,c\n1,2,3\n",
		";Report;\r;by Ann;\ra;b;c\r",
		"Report\t\nname\t\nAnn\t\n",
		"Report,\n" + strings.Repeat("a remark,\n", titleLines) + "a,b\n1,2\n",
	} {
		for _, in := range []io.Reader{strings.NewReader(file), iotest.OneByteReader(strings.NewReader(file))} {
			if rows, err := readTable(in, TableOptions{}); !errors.Is(err, errTitle) || len(rows) > 0 {
				t.Errorf("%q: rows = %q and error = %v, want no row and the error for a title", file, rows, err)
			}
		}
	}
}

func TestARowThatLooksLikeAHeadingIsDoubted(t *testing.T) {
	for file, want := range map[string]bool{
		"Report,Sales\n,\ncity,name\nRome,Ann\n": true,
		"Report,Sales\nid,name\n1,Ann\n":         true,
		"name,weight\n,kg\nAnn,60\n":             true,
		"id,name\n\n1,Ann\n2,Bo\n":               false,
		"name,age\nAnn,\nBo,7\n":                 false,
	} {
		table, err := OpenTable(strings.NewReader(file), TableOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got := table.Doubt != ""; got != want {
			t.Errorf("doubt about %q = %q, want one: %v", file, table.Doubt, want)
		}
	}
}

func TestARowThatAnErrorHasCutShortIsNotReturned(t *testing.T) {
	in := io.MultiReader(strings.NewReader("a,b\n1,2\n3,4"), iotest.ErrReader(io.ErrClosedPipe))
	if rows, err := readTable(in, TableOptions{}); len(rows) != 1 || !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("rows = %q and error = %v, want the first row and the read error", rows, err)
	}
}
