package tier

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
	"barnabas/internal/sys/yield"
	"barnabas/internal/tier/catalog"
)

const scanBuffer = 256 << 10

// source is a verified range of a local log. It stays readable until it is released.
type source struct {
	slices  []storage.Slice
	segment catalog.Entry
	index   []byte
	builder *catalog.Builder
}

// readSource verifies and indexes the batches with offsets in [from, to).
func readSource(ctx context.Context, log *storage.Log, from, to int64) (*source, error) {
	b := catalog.NewBuilder(from, to)
	s := &source{builder: b}
	aborted, err := log.AbortedTransactions(from, to)
	for _, t := range aborted {
		b.AddAbort(t.ProducerID, t.FirstOffset)
	}
	for err == nil && b.Next() < to {
		var slice storage.Slice
		if slice, err = log.Read(b.Next(), math.MaxInt32, to, true); err != nil || slice.Len == 0 {
			break
		}
		s.slices = append(s.slices, slice)
		if err = scan(ctx, slice, b); err != nil && ctx.Err() == nil {
			slice.File.ReadFailed(io.EOF) // the next read has storage inspect the segment, and repair it
		}
	}
	if err != nil {
		s.release()
		return nil, fmt.Errorf("reading the local offsets %d-%d: %w", from, to-1, err)
	}
	s.segment, s.index = b.Finish()
	return s, nil
}

func scan(ctx context.Context, slice storage.Slice, b *catalog.Builder) error {
	batches := bufio.NewScanner(yield.Reader(io.NewSectionReader(slice, 0, int64(slice.Len))))
	batches.Buffer(make([]byte, min(slice.Len, scanBuffer)), slice.Len+1)
	left := slice.Len
	batches.Split(func(data []byte, _ bool) (int, []byte, error) {
		size, err := record.EntrySize(data)
		if size > left {
			err = record.ErrTorn
		}
		if err != nil || size == 0 || size > len(data) {
			return 0, nil, err
		}
		return size, data[:size], ctx.Err()
	})
	for batches.Scan() {
		if err := b.Add(batches.Bytes()); err != nil {
			return err
		}
		left -= len(batches.Bytes())
	}
	if batches.Err() == nil && left > 0 {
		return record.ErrTorn
	}
	return batches.Err()
}

// ReadAt implements io.ReaderAt.
func (s *source) ReadAt(p []byte, off int64) (n int, err error) {
	for _, slice := range s.slices {
		if want := int(min(int64(len(p)-n), int64(slice.Len)-off)); want > 0 {
			got, err := slice.ReadAt(p[n:n+want], off)
			if n += got; got < want {
				return n, err
			}
		}
		off = max(off-int64(slice.Len), 0)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (s *source) release() {
	for _, slice := range s.slices {
		slice.Release()
	}
}
