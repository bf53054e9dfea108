package storage

import (
	"errors"

	"barnabas/internal/storage/manifest"
)

// ErrOverBudget means that a read would have to check more spans than its [SpanBudget] has left.
var ErrOverBudget = errors.New("the fetch has checked enough spans")

// SpanBudget bounds the spans that the reads of one fetch check, to about the size of one. The first
// read of a cold span reads all of it, so a fetch of many partitions would otherwise read many times
// what it returns. The zero value is unused. It belongs to one goroutine.
type SpanBudget struct {
	spent    int64
	admitted bool // the current read has begun to check spans
}

// admit reports whether a read may check so many bytes. The first that asks always may, and so may one
// that has begun, so that each fetch makes progress.
func (b *SpanBudget) admit(bytes int64) bool {
	if bytes == 0 {
		return true
	}
	fits := b.spent == 0 || b.spent+bytes <= manifest.SpanSize
	if !fits && !b.admitted {
		return false
	}

	b.admitted = true
	b.spent += bytes
	return true
}

// Exhausted reports whether the budget admits no further check.
func (b *SpanBudget) Exhausted() bool { return b.spent >= manifest.SpanSize }

// ConsumerRead has the limits of a consumer's read besides those of [Log.Read].
type ConsumerRead struct {
	Spans *SpanBudget
	// PartialFirst asks for the beginning of a first batch that exceeds maxBytes, as old clients expect.
	PartialFirst bool
}

// ReadForConsumer is Read for one partition of a fetch. It returns ErrOverBudget, and verifies nothing,
// if the records are in a span that the fetch cannot afford to check. The newest batches are exempt.
func (l *Log) ReadForConsumer(offset int64, maxBytes int, upTo int64, minOne bool, c ConsumerRead) (Slice, error) {
	c.Spans.admitted = false
	return l.readOrInspect(offset, maxBytes, upTo, minOne, readOptions{wholeFirst: !c.PartialFirst, spans: c.Spans})
}
