package input

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"barnabas/internal/java/textfile"
)

// TableOptions settle what a file leaves in doubt. The errors of a Table name them as the options of produce.
type TableOptions struct {
	Separator rune // 0 takes it from the header
	// HeaderLine is the line of the header, or NoHeader. With 0, it is the first that is not empty.
	HeaderLine int64
	// Names replace those of the header. The column of an empty one is left out.
	Names []string
}

// NoHeader is the HeaderLine of a file that begins with its data.
const NoHeader = -1

// Table streams the rows of a CSV file that has a header. Unlike ReadCSV, it changes no cell.
type Table struct {
	// Names has a name for each cell of a row. It is empty for a column that holds no data.
	Names     []string
	Separator rune
	// HeaderLine is 0 if the file has no header.
	HeaderLine int64
	// Doubt, if set, names one of the first rows that fits the header, but may be no data.
	Doubt string

	options TableOptions
	rows    *rowScanner
	ahead   []RawRow // scanned, and yet to be returned
	header  []string // as the file has it, and sorted

	parser   *csv.Reader
	unparsed bytes.Buffer  // the parser's input, one row at a time
	buffered *bufio.Reader // between those two
}

// titleLines is how far into a file its real header is expected, if a title precedes it.
const titleLines = 20

// OpenTable reads the header.
func OpenTable(in io.Reader, options TableOptions) (*Table, error) {
	t := &Table{Separator: options.Separator, options: options, rows: newRowScanner(in)}
	first, err := t.findHeader()
	if err != nil {
		return nil, err
	}
	if err := t.chooseSeparator(first); err != nil {
		return nil, err
	}
	if err := t.readNames(first); err != nil {
		return nil, err
	}
	if options.HeaderLine == 0 {
		err = t.lookForTitle()
	}
	return t, err
}

// lookForTitle checks the first rows that have arrived with the header, so that the further
// lines of a title are not sent before the mistake shows.
func (t *Table) lookForTitle() error {
	var rows []parsedRow
	for t.rows.line < titleLines && t.rows.hasWholeLine {
		row, err := t.rows.next()
		if err != nil {
			break // Next returns it again
		}
		row.text = bytes.Clone(row.text)
		t.ahead = append(t.ahead, row)

		cells, err := t.Cells(row)
		if errors.Is(err, errTitle) {
			return err
		}
		if err == nil {
			rows = append(rows, parsedRow{row.First, slices.Clone(cells)})
		}
	}

	// A spreadsheet pads a title to the table's width. This holds even if no further row has arrived.
	if len(t.header) > 1 && t.header[len(t.header)-2] == "" { // the empty names are sorted first
		return fmt.Errorf("line %d may be %w, because only one of its cells has text; %s", t.HeaderLine, errTitle, headerAdvice)
	}

	// Data can look the same, so this is no error.
	if line := findHeading(rows); line > 0 {
		t.Doubt = fmt.Sprintf("line %d is sent as a record, although it looks like a heading. "+
			"If it is the header, use --header-line %[1]d. If it has units, leave it out with --lines.", line)
	}
	return nil
}

// parsedRow has no cells if it is empty.
type parsedRow struct {
	line  int64
	cells []string
}

// findHeading returns the line of a row that may be the header below a title as wide as the table, or a row of units.
// Such a row has no number. It is the first and has text above a number, or it is full and follows an empty row.
func findHeading(rows []parsedRow) (line int64) {
	for i, row := range rows {
		if row.cells == nil || slices.ContainsFunc(row.cells, numberOrTime.MatchString) {
			continue
		}
		if i > 0 && rows[i-1].cells == nil && !slices.Contains(row.cells, "") {
			return row.line
		}
		if i == 0 && len(rows) > 1 {
			for column, below := range rows[1].cells {
				if row.cells[column] != "" && numberOrTime.MatchString(below) {
					return row.line
				}
			}
		}
	}
	return 0
}

// separatorLine is the first line with which some programs tell Excel the separator.
var separatorLine = regexp.MustCompile(`^"?sep=([,;\t|])"?$`)

// findHeader skips to the header, or to the first row of a file without one.
func (t *Table) findHeader() (RawRow, error) {
	for {
		t.rows.ignoresQuotes = t.rows.line+1 < t.options.HeaderLine // a title need not be CSV
		row, err := t.rows.next()
		switch {
		case errors.Is(err, io.EOF) && t.options.HeaderLine > 0:
			return row, fmt.Errorf("the input has no header at line %d", t.options.HeaderLine)
		case errors.Is(err, io.EOF):
			return row, errors.New("the input is empty; a CSV file needs at least its header")
		case err != nil:
			return row, err
		}

		if named := separatorLine.FindSubmatch(row.text); named != nil && row.First == 1 {
			if t.Separator == 0 {
				t.Separator = rune(named[1][0])
			}
		} else if row.First >= t.options.HeaderLine && len(bytes.Trim(row.text, "\" ,;\t")) > 0 {
			return row, nil
		}
	}
}

// separatorsIn returns those of the usual separators that a row has outside of quotes.
func separatorsIn(text []byte) (found []rune) {
	quoted := false
	for _, c := range text {
		if c == '"' {
			quoted = !quoted
		} else if !quoted && strings.IndexByte(",;\t|", c) >= 0 && !slices.Contains(found, rune(c)) {
			found = append(found, rune(c))
		}
	}
	return found
}

func (t *Table) chooseSeparator(header RawRow) error {
	if _, err := header.clean(); err != nil { // a binary file would have every separator
		return err
	}

	found := separatorsIn(header.text)
	if len(found) > 1 { // a bar is more often part of a name
		found = slices.DeleteFunc(found, func(r rune) bool { return r == '|' })
	}
	switch {
	case t.Separator != 0:
	case len(found) > 1:
		return fmt.Errorf("the header in line %d has both %q and %q; say which separates the columns, with --column-separator %[2]q or %[3]q. "+
			"If that line is a title, give the header's number with --header-line", header.First, found[0], found[1])
	case len(found) == 1:
		t.Separator = found[0]
	}

	t.buffered = bufio.NewReader(&t.unparsed)
	t.parser = csv.NewReader(t.buffered)
	t.parser.FieldsPerRecord, t.parser.ReuseRecord = -1, true
	if t.Separator != 0 {
		t.parser.Comma = t.Separator
	}

	// Spaces belong to a cell, unless the header shows that they follow every separator.
	separator := []byte(string(t.parser.Comma))
	spaced := bytes.Count(header.text, append(separator, ' '))
	t.parser.TrimLeadingSpace = t.Separator != '\t' && spaced > 0 && spaced == bytes.Count(header.text, separator) &&
		len(separatorsIn(header.text)) > 0
	return nil
}

var (
	// numberOrTime is a cell of data rather than a name, unless it is a year.
	numberOrTime = regexp.MustCompile(`^[-+]?\d[-+\d.,:/ TZ]*$`)
	year         = regexp.MustCompile(`^(19|20)\d\d$`)
)

const headerAdvice = "give the header's number with --header-line, or --header-line 0 and --column-names if there is none"

// readNames parses the header, and rejects a line that is more likely a title or data.
func (t *Table) readNames(first RawRow) error {
	cells, err := t.parse(first)
	if err != nil {
		return err
	}
	for _, cell := range cells {
		t.Names = append(t.Names, trim(cell))
	}
	if t.options.HeaderLine == NoHeader {
		first.text = bytes.Clone(first.text)
		t.ahead = append(t.ahead, first)
	} else {
		t.HeaderLine, t.header = first.First, slices.Sorted(slices.Values(t.Names))
	}

	isAssumed := t.options.HeaderLine == 0
	for _, name := range t.Names {
		if isAssumed && numberOrTime.MatchString(name) && !year.MatchString(name) {
			return fmt.Errorf("line %d looks like data or a title, because it has the cell %.40q; %s", first.First, name, headerAdvice)
		}
	}

	if given := t.options.Names; given != nil {
		if len(given) != len(t.Names) {
			return fmt.Errorf("line %d has %d cells, but --column-names has %d; an empty name leaves a column out", first.First, len(t.Names), len(given))
		}
		if isAssumed && !slices.ContainsFunc(given, func(name string) bool { return name != "" && slices.Contains(t.Names, name) }) {
			return fmt.Errorf("line %d has none of --column-names; add --header-line %[1]d if it is the header, or --header-line 0 if it is data", first.First)
		}
		t.Names = given
	}

	position := map[string]int{}
	for i, name := range t.Names {
		if earlier, isRepeated := position[name]; isRepeated && name != "" {
			return fmt.Errorf("the column %q is repeated, as number %d and %d; name all columns with --column-names. "+
				"If line %d is not the header, %s", name, earlier+1, i+1, first.First, headerAdvice)
		}
		position[name] = i
	}
	return nil
}

// Next returns the next row, or io.EOF. The row is valid until the next call.
func (t *Table) Next() (RawRow, error) {
	if len(t.ahead) == 0 {
		return t.rows.next()
	}
	row := t.ahead[0]
	t.ahead = t.ahead[1:]
	return row, nil
}

// errTitle marks the errors that a title above the header would cause.
var errTitle = errors.New("a title above the header")

// Cells returns a cell for each of Names, or none for an empty row. The slice is valid until the next call.
func (t *Table) Cells(row RawRow) ([]string, error) {
	cells, err := t.parse(row)
	isEmpty := err == nil && (!slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) || len(bytes.TrimSpace(row.text)) == 0)
	isAssumed := t.options.HeaderLine == 0

	// With one name, the header has shown no separator, and only the rows can tell it from a title.
	if t.Separator == 0 {
		if found := separatorsIn(row.text); len(found) > 0 && !isEmpty {
			other := ';'
			if slices.Contains(found, other) {
				other = '\t'
			}
			return nil, t.mismatch(row, fmt.Sprintf("has a %q, but the header has one column", found[0]),
				fmt.Sprintf("If it is one cell, name another separator, as in --column-separator %q", other))
		}
		if isAssumed && isEmpty && row.First == t.HeaderLine+1 {
			return nil, fmt.Errorf("line %d may be %w, because it has one cell and an empty line follows; %s", t.HeaderLine, errTitle, headerAdvice)
		}
	}

	switch {
	case err != nil || isEmpty:
		return nil, err
	case len(cells) > len(t.Names):
		return nil, t.mismatch(row, fmt.Sprintf("has %d cells, but the header has %d", len(cells), len(t.Names)),
			fmt.Sprintf("A cell that contains %q needs quotes", t.parser.Comma))
	case len(cells) < len(t.Names):
		return nil, t.shortRow(row, len(cells))
	case t.repeatsHeader(cells):
		return nil, fmt.Errorf("line %d repeats the header, as in files that were joined; send each file by itself, or leave the line out with --lines", row.First)
	}

	for i, name := range t.Names {
		if name == "" && t.options.Names == nil && strings.TrimSpace(cells[i]) != "" {
			return nil, t.mismatch(row, fmt.Sprintf("has a cell in column %d, which has no name", i+1), "To name all columns, use --column-names")
		}
	}
	return cells, nil
}

// mismatch is the error for a row that has more than its header.
func (t *Table) mismatch(row RawRow, problem, remedy string) error {
	if t.options.HeaderLine != 0 || row.First > titleLines {
		return fmt.Errorf("line %d %s. %s", row.First, problem, remedy)
	}
	return fmt.Errorf("line %d %s. If line %d is %w, give the header's number, as in --header-line %d. %s",
		row.First, problem, t.HeaderLine, errTitle, row.First, remedy)
}

func (t *Table) shortRow(row RawRow, cells int) error {
	advice := ""
	if t.options.HeaderLine == 0 && row.First <= titleLines {
		advice = fmt.Sprintf(". If line %d is a title, give the header's number with --header-line", t.HeaderLine)
	}
	return fmt.Errorf("line %d has only %d of the %d cells; the row is cut short, or a cell with a line break lacks its quotes%s",
		row.First, cells, len(t.Names), advice)
}

// repeatsHeader reports whether a row has the header's names, in any order. In one column, that may be data.
func (t *Table) repeatsHeader(cells []string) bool {
	if _, isName := slices.BinarySearch(t.header, trim(cells[0])); !isName || len(cells) == 1 {
		return false
	}
	names := make([]string, len(cells))
	for i, cell := range cells {
		names[i] = trim(cell)
	}
	slices.Sort(names)
	return slices.Equal(names, t.header)
}

// CheckQuotes fails if a row of several lines is not CSV. A stray quote then hides the rows that follow it.
func (t *Table) CheckQuotes(row RawRow) error {
	_, err := t.parse(row)
	return err
}

func (t *Table) parse(row RawRow) ([]string, error) {
	text, err := row.clean()
	if err != nil || len(text) == 0 {
		return nil, err
	}
	if row.Last > row.First { // the parser drops a CR before each LF, even within a cell
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\r\r\n"))
	}

	t.unparsed.Write(text)
	t.unparsed.WriteByte('\n')
	cells, err := t.parser.Read()
	if err == nil {
		return cells, nil
	}

	t.unparsed.Reset()
	t.buffered.Reset(&t.unparsed) // it has the rest of the row
	return nil, fmt.Errorf("line %d has a quote that is misplaced or not closed; a cell with a quote needs quotes around it, "+
		`and its own doubled, as in "5"" disk"`, row.First)
}

// clean returns the row's text without the marks that editors add.
func (r RawRow) clean() ([]byte, error) {
	if !utf8.Valid(r.text) {
		return nil, fmt.Errorf(`line %d is not UTF-8; in the spreadsheet, save the file as "CSV UTF-8", `+
			"or convert it, as with iconv -f WINDOWS-1252 -t UTF-8", r.First)
	}
	text, err := textfile.Clean(r.text)
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", r.First, err)
	}
	return text, nil
}
