package segment

import (
	"bytes"
	"cmp"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"

	"barnabas/internal/protocol/record"
)

const (
	lookupWindow = 8 << 10
	ScanWindow   = 256 << 10
)

var (
	ErrTorn     = errors.New("incomplete last batch")
	errChecksum = errors.New("checksum mismatch")
	ErrOrder    = errors.New("offsets out of order")

	Castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// IsIOError reports whether err is a failed system call, which implies nothing about
// the stored bytes.
func IsIOError(err error) bool {
	var pathErr *fs.PathError
	return errors.As(err, &pathErr)
}

// Scanner iterates over the batch headers of a segment file.
type Scanner struct {
	File io.ReaderAt
	Pos  int64 // of the current batch
	Size int64 // of the current batch
	Next int64 // where the next one begins
	end  int64 // scan limit
	// Header is the current batch's header: record.Batch accessors work on it,
	// all but those that need the records.
	Header record.Batch
	Window []byte // scratch
	At     int64  // where in the file the window's content begins
	Have   int    // bytes of content
	hops   int
}

// Scan starts at pos, which must be the beginning of a batch; window is scratch
// memory of some KiB.
func Scan(file io.ReaderAt, pos, end int64, window []byte) Scanner {
	return Scanner{File: file, Pos: pos, Next: pos, end: end, Window: window}
}

// Step advances to the next batch. It returns false and nil at the end. If no complete
// batch follows, it returns ErrTorn, or the error of the read or of record.EntrySize,
// and s.Next is the position.
func (s *Scanner) Step() (bool, error) {
	if s.Next >= s.end {
		return false, nil
	}

	left := s.end - s.Next
	need := min(left, int64(record.BatchHeaderSize))
	if need < record.MinEntryPrefix {
		return false, ErrTorn
	}

	off := s.Next - s.At
	if s.Have == 0 || off < 0 || off+need > int64(s.Have) {
		n := min(int64(len(s.Window)), left)
		got, err := s.File.ReadAt(s.Window[:n], s.Next)
		if int64(got) < need {
			s.Have = 0
			if err == nil || err == io.EOF {
				err = ErrTorn
			}
			return false, err
		}
		s.At, s.Have, off = s.Next, got, 0
	}

	head := s.Window[off : off+need]
	size, err := record.EntrySize(head)
	if err != nil {
		return false, err
	}
	if int64(size) > left {
		return false, ErrTorn
	}

	s.Pos, s.Size, s.Next = s.Next, int64(size), s.Next+int64(size)
	s.Header = record.Batch(head[:min(need, int64(size))])
	s.hops++
	return true, nil
}

// Check verifies the current batch's checksum and header, reading it in chunks through
// buf.
func (s *Scanner) Check(buf []byte) error {
	h := s.Header
	from, sum := int64(16), crc32.IEEETable
	if h.Magic() >= 2 {
		from, sum = 21, Castagnoli
		if h.LastOffsetDelta() < 0 || h.Count() < 0 {
			return ErrOrder
		}
	}
	want := h.CRC()
	var crc uint32
	for at, end := s.Pos+from, s.Next; at < end; {
		n := min(int64(len(buf)), end-at)
		if off := at - s.At; off >= 0 && off < int64(s.Have) {
			n = min(n, int64(s.Have)-off)
			crc = crc32.Update(crc, sum, s.Window[off:off+n])
		} else {
			if _, err := s.File.ReadAt(buf[:n], at); err != nil {
				return err
			}
			crc = crc32.Update(crc, sum, buf[:n])
		}
		at += n
	}
	if crc != want {
		return errChecksum
	}
	return nil
}

// copyOfWindow returns the bytes [from, stop) of the file if the window begins with them, and otherwise nil.
func (s *Scanner) copyOfWindow(from, stop int64) []byte {
	if s.At != from || int64(s.Have) < stop-from {
		return nil
	}
	return bytes.Clone(s.Window[:stop-from])
}

// checkSuccessor fails unless the current batch is followed by the end, by a valid header, or
// by a corrupt one that has the next offset. It moves the scanner.
func (s *Scanner) checkSuccessor() error {
	offset := s.Header.NextOffset()
	_, err := s.Step()
	if err == nil || IsIOError(err) {
		return err
	}
	h, readErr := headerAt(s.File, s.Next, s.end)
	if h != nil && h.BaseOffset() == offset {
		return nil
	}
	return cmp.Or(readErr, err)
}

// peek returns the unverified header after the current batch, or nil. It does not move the scanner.
func (s *Scanner) peek() (record.Batch, error) {
	if off := s.Next - s.At; off+record.BatchHeaderSize <= int64(s.Have) {
		return s.Window[off : off+record.BatchHeaderSize], nil
	}
	h, err := headerAt(s.File, s.Next, s.end)
	if err == io.EOF { // the file has shrunk
		return nil, ErrTorn
	}
	return h, err
}

// headerAt returns the unverified batch header at a position, or nil if it is out of bounds.
func headerAt(file io.ReaderAt, pos, size int64) (record.Batch, error) {
	if pos < 0 || pos+record.BatchHeaderSize > size {
		return nil, nil
	}
	h := make([]byte, record.BatchHeaderSize)
	if n, err := file.ReadAt(h, pos); n < len(h) {
		return nil, err
	}
	return h, nil
}

// Whole reads the current batch with its records.
func (s *Scanner) Whole() (record.Batch, error) {
	b := make([]byte, s.Size)
	if _, err := s.File.ReadAt(b, s.Pos); err != nil {
		return nil, err
	}
	return b, nil
}
