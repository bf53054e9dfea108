package input

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"barnabas/internal/java/textfile"
)

// maxRow bounds the memory that a quote without its end can take.
const maxRow = 8 << 20

// RawRow is a row of a Table before it is parsed. It spans several lines if a cell has a line break.
type RawRow struct {
	First, Last int64
	text        []byte // without the line end
}

// rowScanner splits a stream at each LF, CRLF or CR outside of quotes. Package csv could not do that:
// it takes a file with CR line ends for one row, has no limit, and returns a row that an error has cut short.
type rowScanner struct {
	scanner *bufio.Scanner
	line    int64 // the last of the previous row
	// hasWholeLine is set if another of the titleLines has arrived, so that next is unlikely to wait.
	hasWholeLine  bool
	ignoresQuotes bool

	// The scanner passes the same bytes again with more input, so the search keeps its place.
	searched int
	quoted   bool
	breaks   int64 // within quotes
	afterCR  bool  // the previous row ended with one, which an LF may follow
}

func newRowScanner(in io.Reader) *rowScanner {
	const bufferSize = 64 << 10
	s := &rowScanner{scanner: bufio.NewScanner(textfile.NewReader(bufio.NewReaderSize(in, bufferSize)))}
	s.scanner.Buffer(make([]byte, bufferSize), maxRow)
	s.scanner.Split(s.split)
	return s
}

// next returns io.EOF at the end, and any error again at each later call.
func (s *rowScanner) next() (RawRow, error) {
	if !s.scanner.Scan() {
		if errors.Is(s.scanner.Err(), bufio.ErrTooLong) {
			return RawRow{}, fmt.Errorf("line %d begins a row of over %d MiB; it may have a quote that is not closed", s.line+1, maxRow>>20)
		}
		return RawRow{}, cmp.Or(s.scanner.Err(), io.EOF)
	}

	row := RawRow{First: s.line + 1, Last: s.line + 1 + s.breaks, text: s.scanner.Bytes()}
	s.line, s.searched, s.quoted, s.breaks = row.Last, 0, false, 0
	return row, nil
}

func (s *rowScanner) split(data []byte, atEOF bool) (advance int, row []byte, err error) {
	start := 0
	if s.afterCR && len(data) > 0 && data[0] == '\n' {
		start = 1
	}

	for i := max(start, s.searched); i < len(data); i++ {
		switch c := data[i]; {
		case c > '"': // most bytes
		case c == '"':
			s.quoted = !s.quoted && !s.ignoresQuotes
		case c != '\n' && c != '\r':
		case !s.quoted:
			s.afterCR = c == '\r'
			s.hasWholeLine = s.line < titleLines && i+2 < len(data) && bytes.ContainsAny(data[i+2:], "\r\n")
			return i + 1, data[start:i], nil
		case c == '\r' || data[i-1] != '\r':
			s.breaks++
		}
	}
	s.searched = len(data)

	// The scanner also sets atEOF after a read error.
	if atEOF && len(data) > start && s.scanner.Err() == nil {
		s.hasWholeLine = false
		return len(data), data[start:], nil
	}
	return 0, nil, nil
}
