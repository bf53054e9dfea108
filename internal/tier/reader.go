package tier

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"sort"

	"barnabas/internal/bucket"
	"barnabas/internal/replica"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/tier/catalog"
)

// reader reads the objects of one version of a catalog through the caches.
type reader struct {
	*state
	l *Log
	// With ctx, it waits for downloads. Without, it returns replica.ErrPending and waiter is woken.
	ctx    context.Context
	waiter waiter
}

func (l *Log) waitingReader(ctx context.Context, s *state) reader {
	return reader{state: s, l: l, ctx: ctx}
}

// anyTime is below every timestamp.
const anyTime = math.MinInt64

// isDamage reports whether the store has responded, and lacks an intact object.
func isDamage(err error) bool {
	return errors.Is(err, bucket.ErrNotFound) || errors.Is(err, catalog.ErrCorrupt)
}

// readChecked fills data, and compares it with a checksum.
func readChecked(body io.Reader, data []byte, crc uint32) error {
	for filled := 0; filled < len(data); {
		n, err := body.Read(data[filled:])
		if filled += n; err == io.EOF && filled < len(data) { // a broken connection is ErrUnexpectedEOF
			return catalog.ErrCorrupt
		} else if err != nil && err != io.EOF {
			return err
		}
	}
	if catalog.Checksum(data) != crc {
		return catalog.ErrCorrupt
	}
	return nil
}

// download reads and verifies a range of an object.
func (m *Manager) download(ctx context.Context, key cacheKey, size int64, crc uint32) (data []byte, err error) {
	body, _, err := m.o.Store.Get(ctx, key.object, key.position, size)
	if err == nil {
		defer body.Close()
		data = newBuffer(size)
		err = readChecked(body, data, crc)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key.object, err)
	}
	return data, nil
}

func (r reader) get(c *cache, key cacheKey, size int64, crc uint32, parse func([]byte) (any, error)) (*entry, error) {
	m := r.l.m
	q := lookup{key: key, size: bufferSize(size), waiter: r.waiter, download: func() (value any, err error) {
		if c == m.chunks {
			if err := m.fetchQuota.take(m.ctx, size); err != nil {
				return nil, err
			}
		}
		err = m.downloads.Do(m.ctx, func() error {
			data, err := m.download(m.ctx, key, size, crc)
			if err == nil {
				m.downloaded.Add(size)
				value, err = parse(data)
			}
			return err
		})
		r.l.noteRead(key, r.Start, err)
		return value, err
	}}

	if r.ctx == nil {
		return c.get(q)
	}

	ready := wakeup.NewSignal()
	for q.waiter, q.patient = ready, true; ; {
		if e, err := c.get(q); !errors.Is(err, replica.ErrPending) {
			return e, err
		}
		select {
		case <-ready:
		case <-r.ctx.Done():
			return nil, r.ctx.Err()
		}
	}
}

// readJSON returns a page or an index.
func readJSON[T any](r reader, of catalog.Entry, suffix string) (value T, err error) {
	c, key := r.l.m.indexes, cacheKey{object: r.prefix + of.Name + suffix}
	e, err := r.get(c, key, of.IndexSize, of.IndexCRC, func(data []byte) (any, error) {
		var parsed T
		err := json.Unmarshal(data, &parsed)
		return parsed, err
	})
	if err != nil {
		return value, err
	}
	defer c.unpin(e, r.ctx != nil) // a fetch needs it again once its chunk has arrived
	return e.value.(T), nil
}

func (r reader) page(p catalog.Entry) ([]catalog.Entry, error) {
	return readJSON[[]catalog.Entry](r, p, catalog.PageSuffix)
}

func (r reader) index(s catalog.Entry) (catalog.Index, error) {
	return readJSON[catalog.Index](r, s, catalog.IndexSuffix)
}

// segments yields those that have offsets in [from, to), and a timestamp of at least since. An error ends it.
func (r reader) segments(from, to, since int64) iter.Seq2[catalog.Entry, error] {
	from = max(from, r.Start)
	return func(yield func(catalog.Entry, error) bool) {
		each := func(entries []catalog.Entry, visit func(catalog.Entry) bool) bool {
			for _, e := range catalog.From(entries, from) {
				if max(e.Base, from) >= to || (e.MaxTimestamp >= since && !visit(e)) {
					return false
				}
			}
			return true
		}
		segment := func(s catalog.Entry) bool { return yield(s, nil) }
		page := func(p catalog.Entry) bool {
			segments, err := r.page(p)
			if err != nil {
				yield(p, err)
			}
			return err == nil && each(segments, segment)
		}
		if each(r.Pages, page) {
			each(r.Segments, segment)
		}
	}
}

// chunk is a part of a segment.
type chunk struct {
	catalog.Chunk
	segment catalog.Entry
}

// chunks is like segments, but goes on after an index that cannot be read.
func (r reader) chunks(from, to, since int64) iter.Seq2[chunk, error] {
	return func(yield func(chunk, error) bool) {
		for s, err := range r.segments(from, to, since) {
			var index catalog.Index
			if err == nil {
				index, err = r.index(s)
			}
			if err != nil && !yield(chunk{}, err) {
				return
			}
			first := sort.Search(len(index.Chunks), func(i int) bool { return index.Chunks[i].End > from })
			for _, c := range index.Chunks[first:] {
				if c.MaxTimestamp >= since && !yield(chunk{c, s}, nil) {
					return
				}
				if c.End >= min(to, s.End) {
					break
				}
			}
		}
	}
}

// batches returns the pinned entry that has a chunk's bytes.
func (r reader) batches(c chunk) (*entry, error) {
	key := cacheKey{r.prefix + c.segment.Name + catalog.LogSuffix, c.Position}
	return r.get(r.l.m.chunks, key, c.Size, c.CRC, func(data []byte) (any, error) { return data, nil })
}

// chunksAhead hides the latency of the store from a sequential reader.
const chunksAhead = 4

// readAhead starts the downloads of the first chunks with offsets in [from, to).
func (r reader) readAhead(from, to int64) {
	r.waiter = nil
	left := chunksAhead
	for c, err := range r.chunks(from, to, anyTime) {
		if err == nil {
			if e, err := r.batches(c); err == nil {
				r.l.m.chunks.unpin(e, false)
			}
		}
		if left--; left == 0 {
			return
		}
	}
}
