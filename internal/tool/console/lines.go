package console

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"barnabas/internal/java/textfile"
	"barnabas/internal/tool/cli"
)

// maxLine bounds a line of the console producer's input.
const maxLine = 64 << 20

// scanLines splits input as Java's readLine does: at \n, \r or \r\n. A last line without
// one of those counts only if neither an error nor a signal has cut it short.
func scanLines(c *cli.Call, in io.Reader) *bufio.Scanner {
	afterCR, searched := false, 0
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 64<<10), maxLine)

	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		start := 0
		if afterCR && len(data) > 0 && data[0] == '\n' {
			start = 1
		}
		from := max(start, searched)
		if n := indexLineEnd(data[from:]); n >= 0 {
			end := from + n
			afterCR, searched = data[end] == '\r', 0
			return end + 1, data[start:end], nil
		}

		if atEOF && len(data) > start {
			// The scanner also sets atEOF after a read error.
			if err := lines.Err(); err != nil {
				return 0, nil, err
			}
			if err := c.ConfirmEndOfInput(); err != nil {
				return 0, nil, err
			}
			searched = 0
			return len(data), data[start:], nil
		}

		// The scanner passes these bytes again with more input, so a long line would otherwise be searched repeatedly.
		searched = len(data)
		return 0, nil, nil
	})
	return lines
}

// indexLineEnd is bytes.IndexAny for \r and \n, which would look at one byte at a time. The window
// bounds the search for one of the two in input that has only the other.
func indexLineEnd(data []byte) int {
	const window = 1024
	for start := 0; start < len(data); start += window {
		part := data[start:min(start+window, len(data))]
		end := bytes.IndexByte(part, '\n')
		if end >= 0 {
			part = part[:end]
		}
		if cr := bytes.IndexByte(part, '\r'); cr >= 0 {
			end = cr
		}
		if end >= 0 {
			return start + end
		}
	}
	return -1
}

// warnOfEncoding reports the marks that editors put in a file. Records are data,
// so the marks are sent unchanged.
func warnOfEncoding(c *cli.Call, start []byte) {
	switch {
	case bytes.HasPrefix(start, []byte("\ufeff")):
		fmt.Fprintln(c.Err, "Warning: the input begins with a byte order mark (BOM), which is sent as part of the first record.")
	case textfile.IsUTF16(start):
		fmt.Fprintln(c.Err, "Warning: the input looks like UTF-16 and is sent unchanged. To convert it: iconv -f UTF-16 -t UTF-8")
	}
}
