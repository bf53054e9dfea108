package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"unicode/utf8"
)

// NewReader converts a stream of any length from UTF-16 or UTF-32 to UTF-8, and passes other text
// on unchanged. It keeps byte order marks. It rejects a stream that begins as a binary file does.
func NewReader(in io.Reader) io.Reader {
	return &reader{in: bufio.NewReaderSize(in, 64<<10)}
}

type reader struct {
	in      *bufio.Reader
	order   binary.ByteOrder
	width   int // 0 before the first read
	decoded bytes.Buffer
	lines   int   // complete ones
	err     error // follows decoded
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if r.width == 0 {
		r.err = r.detect()
	}
	if r.width == 1 && r.err == nil {
		return r.in.Read(p)
	}
	// Only the first character may wait for input, since a pipe's next line can be far off.
	for r.err == nil && r.decoded.Len() < len(p) && (r.decoded.Len() == 0 || r.in.Buffered() >= 4) {
		r.err = r.decodeRune()
	}
	if r.decoded.Len() == 0 {
		return 0, r.err
	}
	return r.decoded.Read(p)
}

func (r *reader) detect() error {
	r.width = 1
	start, _ := r.in.Peek(2) // the next read repeats the error
	hasNUL := bytes.IndexByte(start, 0) >= 0
	if !hasNUL && string(start) != "\xff\xfe" && string(start) != "\xfe\xff" {
		return nil
	}
	start, _ = r.in.Peek(4)
	r.order, r.width = detect(start)
	if r.width == 1 {
		return nulError(1)
	}
	return nil
}

func (r *reader) decodeRune() error {
	data, err := r.in.Peek(r.width)
	char, size := wideRune(data, r.order, r.width)
	if err == nil && !utf8.ValidRune(char) { // it may begin a surrogate pair
		data, err = r.in.Peek(4)
		char, size = wideRune(data, r.order, r.width)
	}
	switch {
	case len(data) == 0, err != nil && err != io.EOF:
		return err
	case !utf8.ValidRune(char):
		return fmt.Errorf("%w: truncated or corrupt UTF-%d on line %d", ErrEncoding, 8*r.width, r.lines+1)
	case char == 0:
		return nulError(r.lines + 1)
	case char == '\n':
		r.lines++
	}
	r.decoded.WriteRune(char)
	_, err = r.in.Discard(size)
	return err
}

func nulError(line int) error {
	return fmt.Errorf("%w: NUL byte on line %d; the file is binary or mixes encodings, save it as UTF-8", ErrEncoding, line)
}
