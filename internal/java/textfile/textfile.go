// Package textfile reads the small text files that people edit: properties,
// JAAS, JSON and CSV. It bounds their size and undoes what editors and shells
// add when they save: byte order marks, UTF-16 and UTF-32.
//
// Line endings are left to the caller's parser. So are bytes that are not valid
// UTF-8 in a file without a byte order mark, which may be ISO 8859-1.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrTooLarge is wrapped by the error for input that exceeds the limit.
var ErrTooLarge = errors.New("file is too large")

// ErrEncoding is wrapped by the error for input that is not text.
var ErrEncoding = errors.New("invalid text encoding")

const bom = "\xef\xbb\xbf"

// Read returns the decoded content of a file of at most limit bytes. Every
// error names the path.
func Read(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > limit {
		return nil, fmt.Errorf("%s: %w", path, tooLarge(limit))
	}
	data, err := ReadAll(f, limit)
	if _, named := errors.AsType[*fs.PathError](err); err != nil && !named {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return data, err
}

// ReadAll is [Read] for a stream.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, tooLarge(limit)
	}
	return Decode(data)
}

func tooLarge(limit int64) error { return fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, limit) }

// Decode converts UTF-16 and UTF-32 to UTF-8. It removes a DOS end-of-file mark
// and a byte order mark at the start of any line, where concatenating files
// leaves one. A NUL character is an error: the file is binary, or was appended
// to in another encoding.
func Decode(data []byte) ([]byte, error) {
	if order, width := detect(data); width > 1 {
		var err error
		if data, err = decodeWide(data, order, width); err != nil {
			return nil, err
		}
	}
	data = bytes.TrimSuffix(bytes.TrimLeft(data, bom), []byte{0x1a})
	if bytes.Contains(data, []byte(bom)) {
		data = bytes.ReplaceAll(data, []byte("\n"+bom), []byte("\n"))
	}
	if i := bytes.IndexByte(data, 0); i >= 0 {
		return nil, nulError(lastLine(data[:i]))
	}
	return data, nil
}

func lastLine(text []byte) int { return bytes.Count(text, []byte("\n")) + 1 }

// detect returns the byte order and the size of a code unit. UTF-16 without a
// byte order mark is recognized by two leading characters below U+0100.
func detect(data []byte) (binary.ByteOrder, int) {
	starts := func(mark string) bool { return bytes.HasPrefix(data, []byte(mark)) }
	zeros := func(at int) bool {
		return len(data) >= 4 && data[at] == 0 && data[at+2] == 0 && data[1-at] != 0 && data[3-at] != 0
	}
	switch {
	case starts("\xff\xfe\x00\x00"):
		return binary.LittleEndian, 4
	case starts("\x00\x00\xfe\xff"):
		return binary.BigEndian, 4
	case starts("\xff\xfe"), zeros(1):
		return binary.LittleEndian, 2
	case starts("\xfe\xff"), zeros(0):
		return binary.BigEndian, 2
	}
	return nil, 1
}

func decodeWide(data []byte, order binary.ByteOrder, width int) ([]byte, error) {
	out := make([]byte, 0, len(data)/width)
	for len(data) > 0 {
		r, size := wideRune(data, order, width)
		if !utf8.ValidRune(r) {
			return nil, fmt.Errorf("%w: truncated or corrupt UTF-%d on line %d", ErrEncoding, 8*width, lastLine(out))
		}
		out, data = utf8.AppendRune(out, r), data[size:]
	}
	return out, nil
}

// wideRune decodes the first character. Malformed input yields an invalid rune.
func wideRune(data []byte, order binary.ByteOrder, width int) (r rune, size int) {
	switch {
	case len(data) < width:
		return -1, 0
	case width == 4:
		return rune(order.Uint32(data)), 4
	}
	r = rune(order.Uint16(data))
	if utf16.IsSurrogate(r) && len(data) >= 4 {
		if pair := utf16.DecodeRune(r, rune(order.Uint16(data[2:]))); pair != utf8.RuneError {
			return pair, 4
		}
	}
	return r, 2
}
