package backup

import (
	"context"
	"sync/atomic"

	"barnabas/internal/mirror"
)

const (
	// The restores of a broker read ahead within 1/readAheadShare of its memory limit, and maxReadAhead.
	readAheadShare = 8
	maxReadAhead   = 48 << 20
	// minDownloadCost bounds the requests for small chunks.
	minDownloadCost = 2 << 20
)

// ReadAhead is the memory budget that a broker's restores share for downloading chunks early. Each reader may hold
// one chunk outside the budget, so no reader waits for another.
type ReadAhead struct{ free atomic.Int64 }

// NewReadAhead returns the budget of a broker with this memory limit.
func NewReadAhead(memoryLimit int64) *ReadAhead {
	a := &ReadAhead{}
	a.free.Store(min(memoryLimit/readAheadShare, maxReadAhead))
	return a
}

// take reserves bytes of the budget without waiting, and reports whether they were free. A nil budget has none.
func (a *ReadAhead) take(bytes int64) bool {
	if a == nil {
		return false
	}
	if a.free.Add(-bytes) < 0 {
		a.free.Add(bytes)
		return false
	}
	return true
}

// download is a chunk that is read ahead. Its goroutine owns data and err until it closes done.
type download struct {
	budget *ReadAhead
	cost   int64
	cancel context.CancelFunc
	done   chan struct{}
	data   []byte
	err    error
}

// finish waits for the download, and returns its cost to the budget.
func (d *download) finish() {
	<-d.done
	d.cancel()
	d.budget.free.Add(d.cost)
}

// readAhead starts downloads of the chunks from the given positions on, until one does not fit the budget or none is
// left. It skips partitions that are not listed yet or have failed. The next chunk of each partition comes before the
// second of any, since the partitions are read in turn.
func (r *reader) readAhead(ctx context.Context, from []mirror.Position) {
	for depth, more := 0, true; more; depth++ {
		more = false
		for _, at := range from {
			l := r.layouts[at.TopicPartition]
			if l == nil || l.err != nil || at.Offset < l.start || at.Offset >= l.end {
				continue
			}

			i := l.extentAt(at.Offset) + depth
			if i >= len(l.extents) || l.extents[i].first >= l.end {
				continue
			}
			if l.ahead[i] == nil && !l.startDownload(ctx, i, r.destination.ReadAhead) {
				return
			}
			more = true
		}
	}
}

// startDownload begins to read the chunk of an extent, and reports whether the budget allowed that.
func (l *layout) startDownload(ctx context.Context, extent int, budget *ReadAhead) bool {
	k := l.extents[extent].chunk
	d := &download{budget: budget, cost: max(k.size, minDownloadCost)}
	if !budget.take(d.cost) {
		return false
	}

	ctx, d.cancel = context.WithCancel(ctx)
	d.done = make(chan struct{})
	l.ahead[extent] = d
	go func() {
		defer close(d.done)
		d.data, d.err = readPooled(ctx, l.archive.store, k)
	}()
	return true
}

// fetch returns the chunk of an extent. The caller may recycle it.
func (l *layout) fetch(ctx context.Context, extent int) ([]byte, error) {
	l.dropDownloads(extent)

	// A failure may be long past, so only that of a new request counts.
	if d := l.ahead[extent]; d != nil {
		delete(l.ahead, extent)
		if d.finish(); d.err == nil {
			return d.data, nil
		}
	}
	return readPooled(ctx, l.archive.store, l.extents[extent].chunk)
}

// dropDownloads cancels the downloads of the extents with an index below before, and waits until their budget is
// free. l may be nil.
func (l *layout) dropDownloads(before int) {
	if l == nil {
		return
	}

	for i, d := range l.ahead {
		if i < before {
			delete(l.ahead, i)
			d.cancel()
			d.finish()
			recycle(d.data)
		}
	}
}

// minPooledBytes keeps small chunks out of large buffers, which the budget would not count.
const minPooledBytes = chunkBytes * 3 / 4

func readPooled(ctx context.Context, store *keyedStore, k stored) ([]byte, error) {
	var buffer []byte
	if k.size >= minPooledBytes {
		buffer = *chunkBuffers.Get().(*[]byte)
	}
	return k.readInto(ctx, store, buffer)
}

// recycle returns a chunk's buffer to the pool, unless it is small. The caller must not use data afterwards.
func recycle(data []byte) {
	if cap(data) >= minPooledBytes {
		chunkBuffers.Put(&data)
	}
}
