package history

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"strconv"
)

// maxTimeDigits is the length of the largest int64.
const maxTimeDigits = 19

// visitor gets the time at which a line was added, and its JSON, which may be damaged and is valid
// only during the call. A visitor decodes only the lines that it wants.
type visitor func(at int64, body []byte)

func parseLine(line []byte) (at int64, body []byte, ok bool) {
	digits, body, found := bytes.Cut(line, []byte(" "))
	if !found || len(digits) > maxTimeDigits {
		return 0, nil, false
	}
	at, err := strconv.ParseInt(string(digits), 10, 64)
	return at, body, err == nil
}

// scanLines is scan for the result of unwritten.
func scanLines(lines []byte, visit visitor) {
	for line := range bytes.Lines(lines) {
		if at, body, ok := parseLine(line); ok {
			visit(at, body)
		}
	}
}

// scan streams the files of all online log directories, since any may have been the first. It may visit a line
// twice. displaced is the time before which lines may have been dropped for room or age, or 0.
func (j *journal) scan(visit visitor) (displaced int64, err error) {
	for _, dir := range j.dirs.OnlineDirs() {
		// The newer file is opened first. If it then replaces the older, it is read twice, and not missed.
		newer, newerErr := j.fs.OpenFile(j.path(dir), os.O_RDONLY, 0)
		older, olderErr := j.fs.OpenFile(j.path(dir)+olderSuffix, os.O_RDONLY, 0)

		if olderErr == nil {
			var first int64
			first, olderErr = j.scanFile(older, visit)
			displaced = max(displaced, first)
			older.Close()
		}
		if newerErr == nil {
			_, newerErr = j.scanFile(newer, visit)
			newer.Close()
		}
		err = errors.Join(err, unlessMissing(olderErr), unlessMissing(newerErr))
	}
	return displaced, err
}

// scanFile returns the time of the first line.
func (j *journal) scanFile(file io.ReaderAt, visit visitor) (first int64, err error) {
	const bufferSize = 64 << 10

	// A power loss can leave zeros in place of any number of lines, so only the file bounds a line.
	limit := j.maxBytes + 2*maxPending
	lines := bufio.NewScanner(io.NewSectionReader(file, 0, limit))
	lines.Buffer(make([]byte, bufferSize), int(limit)+1)
	for lines.Scan() {
		at, body, ok := parseLine(lines.Bytes())
		if !ok {
			continue
		}
		if first == 0 {
			first = at
		}
		visit(at, body)
	}
	return first, lines.Err()
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
