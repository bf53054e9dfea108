package record

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

// Each calls f for each record of the entry, in order. The Record and the buffers that
// it aliases are reused, so f must copy what it keeps. An error from f stops the
// iteration and is returned unchanged.
//
// A compressed entry is decompressed first, up to limit bytes (0: DefaultLimit). Above
// 8 MiB, Each acquires the same semaphore as [Validate] and holds it until f has seen
// the last record, so f must not read another entry. It then holds one record at a
// time if the format allows.
//
// Each checks the record lengths, the record count and the CRCs inside compressed v0
// and v1 entries, but not the entry's own CRC (see [Batch.Check]). It reports a
// failure as an [Error], and allocates nothing per record.
func (b Batch) Each(limit int, f func(*Record) error) error {
	if limit <= 0 {
		limit = DefaultLimit
	}
	err := b.each(min(limit, commonLimit), f)
	if limit <= commonLimit || !errors.Is(err, ErrDecompressedTooLarge) {
		return err
	}
	large.Take()
	defer large.Release()
	if b.Magic() < 2 {
		return b.each(limit, f)
	}
	seen := 0
	err = readStream(b.Codec(), b[BatchHeaderSize:], limit, func(in *stream) error {
		return b.eachStreamed(in, func(r *Record) error { seen++; return f(r) })
	})
	if err != errNoStream {
		return err
	}
	return b.each(limit, func(r *Record) error {
		if seen--; seen >= 0 { // a later zstd frame needed a larger window
			return nil
		}
		return f(r)
	})
}

// eachStreamed is eachV2 for the output of a decompressor.
func (b Batch) eachStreamed(in *stream, f func(*Record) error) error {
	count := b.Count()
	if count < 0 {
		return invalid("record count %d is negative", count)
	}

	var p []byte
	r := new(Record)
	for i := range count {
		head, _ := in.buf.Peek(binary.MaxVarintLen32)
		n, at := varint(head, 0)
		if at < 0 || n < 0 {
			return badRecord(head, 0, i)
		}

		p = p[:0]
		for size := at + int(n); len(p) < size; { // the declared size is untrusted
			have, more := len(p), min(size-len(p), max(len(p), 64<<10))
			p = slices.Grow(p, more)[:have+more]
			if _, err := io.ReadFull(in.buf, p[have:]); err != nil {
				return invalid("record %d extends past the end of its batch", i)
			}
		}

		timestampDelta, offsetDelta, next := parseV2(p, 0, r)
		if next < 0 {
			return badRecord(p, 0, i)
		}
		b.place(r, timestampDelta, offsetDelta)
		if err := f(r); err != nil {
			return err
		}
	}

	if n, err := io.Copy(io.Discard, in.buf); err == nil && n > 0 {
		return invalid("batch has %d bytes after its %d records", n, count)
	}
	return nil
}

// place sets the fields of a v2 record that are relative to its batch.
func (b Batch) place(r *Record, timestampDelta int64, offsetDelta int32) {
	r.Offset = b.BaseOffset() + int64(offsetDelta)
	r.Timestamp = b.BaseTimestamp() + timestampDelta
	if b.TimestampType() == LogAppendTime {
		r.Timestamp = b.MaxTimestamp()
	}
	r.Sequence = NoSequence
	if base := b.BaseSequence(); base >= 0 {
		r.Sequence = AddSequence(base, offsetDelta)
	}
}

// each is Each for callers that hold the semaphore or have a small limit.
func (b Batch) each(limit int, f func(*Record) error) error {
	if err := b.checkSize(); err != nil {
		return err
	}
	if b.Magic() < 2 {
		return b.eachLegacy(limit, f)
	}
	return b.eachV2(limit, f)
}

// Each calls f for each record of each complete entry of the set. Like a consumer, it
// ignores a torn tail. It returns an [Error] for an invalid entry. See [Batch.Each].
func Each(set []byte, limit int, f func(Batch, *Record) error) error {
	s := Split(set)
	var b Batch
	call := func(r *Record) error { return f(b, r) }
	for s.Next() {
		b = s.Batch()
		if err := b.Each(limit, call); err != nil {
			if e, ok := err.(*Error); ok {
				e.Position = s.Position()
			}
			return err
		}
	}
	if err := s.Err(); err != ErrTorn {
		return err
	}
	return nil
}

func (b Batch) eachV2(limit int, f func(*Record) error) error {
	p := []byte(b[BatchHeaderSize:])
	if c := b.Codec(); c != None {
		s := getScratch()
		defer s.release()
		var err error
		if p, err = s.decompress(c, 2, p, limit); err != nil {
			return err
		}
	}

	count := b.Count()
	if count < 0 {
		return invalid("record count %d is negative", count)
	}

	r := new(Record)
	at := 0
	for i := range count {
		timestampDelta, offsetDelta, next := parseV2(p, at, r)
		if next < 0 {
			return badRecord(p, at, i)
		}
		at = next
		b.place(r, timestampDelta, offsetDelta)
		if err := f(r); err != nil {
			return err
		}
	}

	if at != len(p) {
		return invalid("batch has %d bytes after its %d records", len(p)-at, count)
	}
	return nil
}

// parseV2 reads the record at p[at:] into r, all but offset, timestamp and
// sequence, and returns its deltas and where it ends, or -1 if it is not well
// formed.
func parseV2(p []byte, at int, r *Record) (timestampDelta int64, offsetDelta int32, next int) {
	n, q := varint(p, at)
	if q < 0 || n < 0 || int(n) > len(p)-q {
		return 0, 0, -1
	}
	next = q + int(n)
	p = p[:next]
	timestampDelta, q = varlong(p, q+1) // after the attributes
	if q < 0 {
		return 0, 0, -1
	}
	if offsetDelta, q = varint(p, q); q < 0 {
		return 0, 0, -1
	}
	if r.Key, q = varbytes(p, q); q < 0 {
		return 0, 0, -1
	}
	if r.Value, q = varbytes(p, q); q < 0 {
		return 0, 0, -1
	}
	if n, q = varint(p, q); q < 0 || n < 0 || int(n) > next-q {
		return 0, 0, -1
	}
	r.Headers = Headers{count: int(n), raw: p[q:]}
	if checkHeaders(p, q, n) != next {
		return 0, 0, -1
	}
	return timestampDelta, offsetDelta, next
}

// varbytes reads a length and that many bytes; a negative length is null.
func varbytes(p []byte, at int) ([]byte, int) {
	n, q := varint(p, at)
	if q < 0 || int(n) > len(p)-q {
		return nil, -1
	}
	if n < 0 {
		return nil, q
	}
	end := q + int(n)
	return p[q:end:end], end
}

// checkHeaders returns where n headers that begin at p[at:] end, or -1 if they
// do not.
func checkHeaders(p []byte, at int, n int32) int {
	for ; n > 0; n-- {
		k, q := varint(p, at)
		if q < 0 || k < 0 || int(k) > len(p)-q {
			return -1
		}
		v, q := varint(p, q+int(k))
		if q < 0 || int(v) > len(p)-q {
			return -1
		}
		at = q + int(max(v, 0))
	}
	return at
}

func badRecord(p []byte, at int, index int32) error {
	if n, q := varint(p, at); q < 0 || n >= 0 && int(n) > len(p)-q {
		return invalid("record %d extends past the end of its batch", index)
	}
	return invalid("record %d has inconsistent field lengths", index)
}
