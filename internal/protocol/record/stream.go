package record

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"iter"

	"github.com/klauspost/compress/zstd"
)

// maxStreamWindow is the largest zstd window that is validated as a stream, because
// the decoder allocates the window up front. Clients use at most 8 MiB except at the
// highest compression levels.
const maxStreamWindow = 8 << 20

// errNoStream means that the records must be decompressed in full.
var errNoStream = errors.New("not a stream")

// runCompressed is run for compressed records, holding no more than the codec's window
// in memory. It returns errNoStream for input that cannot be streamed.
func (w *walk) runCompressed(c Codec, src []byte, limit int, count int32) error {
	return readStream(c, src, limit, func(in *stream) error { return w.runStream(in, count) })
}

// readStream calls read with a decompressor for src. An error of the decompressor
// takes precedence over that of read.
func readStream(c Codec, src []byte, limit int, read func(*stream) error) error {
	in := &stream{left: limit}
	switch c {
	case Gzip:
		g := gzipReaders.Get().(*gzipReader)
		defer gzipReaders.Put(g)
		defer g.br.Reset(nil)
		g.br.Reset(src)
		if err := g.next(); err != nil {
			return in.broken(c, err)
		}
		in.from = g
	case Zstd:
		d, err := zstd.NewReader(bytes.NewReader(src), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(maxStreamWindow), zstd.IgnoreChecksum(false))
		if err != nil {
			return in.broken(c, err)
		}
		defer d.Close()
		in.from = d
	case LZ4, Snappy:
		if c == Snappy && !hasSnappyMagic(src) { // a single block
			return errNoStream
		}
		blocks := newBlockReader(c, src, limit)
		defer blocks.stop()
		in.from = blocks
	default:
		return errNoStream
	}

	in.buf = bufio.NewReaderSize(in, 64<<10)
	err := read(in)
	switch {
	case errors.Is(in.err, zstd.ErrWindowSizeExceeded):
		return errNoStream
	case in.err != nil && in.err != io.EOF:
		return in.broken(c, in.err)
	}
	return err
}

// stream is a decompressor that stops at a limit.
type stream struct {
	from io.Reader
	buf  *bufio.Reader // of the stream itself
	left int
	err  error // with which it ended
}

func (s *stream) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.from.Read(p)
	if n > s.left {
		n, err = 0, ErrDecompressedTooLarge
	}
	s.left -= n
	s.err = err
	return n, err
}

func (s *stream) broken(c Codec, cause error) error {
	e := invalid("failed to decompress records with %s: %v", c, cause)
	e.cause = cause
	return e
}

// fields reads the fields of one record. Once one is malformed or goes beyond
// the record's end, left is negative.
type fields struct {
	in   *bufio.Reader
	left int // of the record's length
}

func (f *fields) varint() int32 {
	var u uint32
	for shift := uint(0); shift <= 28; shift += 7 {
		c, err := f.in.ReadByte()
		if err != nil {
			break
		}
		f.left--
		u |= uint32(c&0x7f) << shift
		if c < 0x80 {
			return int32(u>>1) ^ -int32(u&1)
		}
	}
	f.left = -1 << 40
	return 0
}

func (f *fields) varlong() int64 {
	var u uint64
	for shift := uint(0); shift <= 63; shift += 7 {
		c, err := f.in.ReadByte()
		if err != nil {
			break
		}
		f.left--
		u |= uint64(c&0x7f) << shift
		if c < 0x80 {
			return int64(u>>1) ^ -int64(u&1)
		}
	}
	f.left = -1 << 40
	return 0
}

// skip passes n bytes, none if n is negative (null).
func (f *fields) skip(n int32) {
	if n <= 0 || f.left < 0 {
		return
	}
	if f.left -= int(n); f.left < 0 {
		return
	}
	if _, err := f.in.Discard(int(n)); err != nil {
		f.left = -1 << 40
	}
}

func (w *walk) runStream(in *stream, count int32) error {
	for i := range count {
		f := fields{in: in.buf}
		n := f.varint()
		if f.left < -5 {
			return invalid("record %d extends past the end of its batch", i)
		}
		if n < minRecordSize-1 {
			return invalid("record %d has inconsistent field lengths", i)
		}
		f.left = int(n)

		f.skip(1) // attributes
		delta, offset := f.varlong(), f.varint()
		if f.left >= 0 && offset != i {
			return invalid("record %d has unexpected offset delta %d", i, offset)
		}

		key := f.varint()
		w.nullKey = w.nullKey || key < 0
		f.skip(key)
		f.skip(f.varint()) // value

		headers := f.varint()
		for ; headers > 0 && f.left >= 0; headers-- {
			k := f.varint()
			if k < 0 {
				f.left = -1
				break
			}
			f.skip(k)
			f.skip(f.varint())
		}
		if f.left != 0 || headers != 0 {
			if in.err != nil {
				return invalid("record %d extends past the end of its batch", i)
			}
			return invalid("record %d has inconsistent field lengths", i)
		}

		timestamp := w.baseTimestamp + delta
		if timestamp > w.maxTimestamp {
			w.maxTimestamp, w.maxDelta = timestamp, i
		}
		if (timestamp < w.earliest || timestamp > w.latest) && timestamp != NoTimestamp {
			w.outOfBounds = true
		}
	}

	// The stream may still turn out corrupt or too large after its last record.
	if n, err := io.Copy(io.Discard, in.buf); err == nil && n > 0 {
		return invalid("batch has %d bytes after its %d records", n, count)
	}
	return nil
}

// blockReader decompresses an LZ4 or framed Snappy stream one block at a time.
type blockReader struct {
	next  func() ([]byte, bool)
	stop  func()
	block []byte
	err   error // valid once next has returned false
}

func newBlockReader(c Codec, src []byte, limit int) *blockReader {
	r := &blockReader{}
	r.next, r.stop = iter.Pull(func(yield func([]byte) bool) {
		if c == LZ4 {
			_, r.err = decodeLZ4Blocks(nil, src, limit, 2, yield)
		} else {
			_, r.err = decodeSnappyBlocks(nil, src, limit, yield)
		}
	})
	return r
}

func (r *blockReader) Read(p []byte) (int, error) {
	for len(r.block) == 0 {
		var ok bool
		if r.block, ok = r.next(); !ok {
			return 0, cmp.Or(r.err, io.EOF)
		}
	}
	n := copy(p, r.block)
	r.block = r.block[n:]
	return n, nil
}
