package storage

import (
	"barnabas/internal/protocol/record"
)

// markerSize is that of a batch that ends a transaction.
const markerSize = record.BatchHeaderSize + 17

// MayEndWithMarker reports false only if the log's last offset is certainly no transaction marker. It does not
// load an idle log, but reads the end of its last segment once. Of any other log it knows nothing.
func (l *Log) MayEndWithMarker() bool {
	end := l.EndOffset()
	if end == 0 || l.foundPlain.Load() && end == l.found.recovery {
		return false
	}
	if l.state.Load() != unloaded {
		return true
	}

	tail, err := l.files().ReadTail(markerSize)
	if last := record.Batch(tail); err != nil || len(last) == markerSize && last.BaseOffset() == end-1 && last.Control() {
		return true
	}
	l.foundPlain.Store(true)
	return false
}
