package storage

import (
	"os"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
)

// markerSize is that of a batch that ends a transaction.
const markerSize = record.BatchHeaderSize + 17

// MayEndWithMarker reports false only if the log's last offset is certainly no transaction marker. It does not
// load an idle log, but reads the end of its last segment once. Of any other log it knows nothing.
func (l *Log) MayEndWithMarker() bool {
	end := l.EndOffset()
	if l.plainEnd.Load() == end {
		return false
	}
	if l.state.Load() != unloaded {
		return true
	}

	tail, err := l.readTail(markerSize)
	if last := record.Batch(tail); err != nil || len(last) == markerSize && last.BaseOffset() == end-1 && last.Control() {
		return true
	}
	l.plainEnd.Store(end)
	return false
}

// readTail returns up to size bytes from the end of the last segment that has any.
func (l *Log) readTail(size int64) ([]byte, error) {
	entries, err := l.files().List() // sorted by name, and so by offset
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Backward(entries) {
		if _, isSegment := layout.ParseOffsetName(e.Name(), layout.LogSuffix); !isSegment {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		if info.Size() == 0 {
			continue
		}

		f, err := l.files().Disk().FS().OpenFile(l.files().Join(e.Name()), os.O_RDONLY, 0)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		tail := make([]byte, min(size, info.Size()))
		_, err = f.ReadAt(tail, info.Size()-int64(len(tail)))
		return tail, err
	}
	return nil, nil
}
