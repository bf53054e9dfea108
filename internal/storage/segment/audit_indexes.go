package segment

import (
	"encoding/binary"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// maxScrubbedIndex bounds the memory for one index. A segment of 2 GiB has 6 MiB by default.
const maxScrubbedIndex = 64 << 20

// IndexAudit compares a segment's index files with its batches, in order.
type IndexAudit struct {
	Base           int64
	Offsets, Times []byte // the entries that the scan has not reached
	Pending        int64  // the offset of an entry whose position it has passed, or -1
	Largest        int64  // timestamp so far
	Final          int64  // the timestamp with which an inactive segment's time index ends, or math.MaxInt64
	Wrong          bool
}

// Read returns the entries of an index file that are in use, without the zeros that a crash leaves. If
// they end in a partial entry, it sets Wrong and returns none.
func (a *IndexAudit) Read(fsys vfs.FS, dir, suffix string, width int, st *indexState) ([]byte, error) {
	if st.known && st.inFile == 0 {
		return nil, nil
	}
	data, err := layout.ReadIfPresent(fsys, filepath.Join(dir, layout.OffsetName(a.Base, suffix)), maxScrubbedIndex)
	if st.known {
		data = data[:min(len(data), st.inFile*width)]
	}
	if len(data)%width != 0 {
		a.Wrong = true
		return nil, err
	}
	for len(data) > 0 && slices.Max(data[len(data)-width:]) == 0 {
		data = data[:len(data)-width]
	}
	return data, err
}

// Add consumes the index entries up to the batch at pos, and sets Wrong if they contradict the batches.
// It accepts two variants of Kafka's: an append of several batches may be indexed by the position of the
// first and the offset of the last, and the oldest versions index first offsets.
func (a *IndexAudit) Add(h record.Batch, pos int64) {
	if len(a.Offsets) > 0 && positionOf(a.Offsets) <= pos {
		a.Wrong = a.Wrong || a.Pending >= 0 || positionOf(a.Offsets) < pos
		a.Pending, a.Offsets = a.Base+relativeOf(a.Offsets), a.Offsets[OffsetEntry:]
	}
	if 0 <= a.Pending && a.Pending <= h.LastOffset() {
		a.Wrong = a.Wrong || h.Magic() >= 2 && a.Pending != h.LastOffset() && a.Pending != h.BaseOffset()
		a.Pending = -1
	}
	a.Largest = max(a.Largest, h.MaxTimestamp())
	a.Wrong = a.Wrong || a.Largest > a.Final
	for len(a.Times) > 0 && a.Base+int64(binary.BigEndian.Uint32(a.Times[8:])) <= h.LastOffset() {
		a.Wrong = a.Wrong || TimestampOf(a.Times) != a.Largest
		a.Times = a.Times[TimeEntry:]
	}
}
