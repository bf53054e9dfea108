package storage

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
)

// Indexes and producer snapshots are checked when they are used. Most never are, and Kafka
// would trust an index after a rollback, so the scrubber checks them too.

// maxScrubbedIndex bounds the memory for one index. A segment of 2 GiB has 6 MiB by default.
const maxScrubbedIndex = 64 << 20

// indexAudit compares a segment's index files with its batches, in order.
type indexAudit struct {
	base           int64
	offsets, times []byte // the entries that the scan has not reached
	pending        int64  // the offset of an entry whose position it has passed, or -1
	largest        int64  // timestamp so far
	final          int64  // the timestamp with which an inactive segment's time index ends, or math.MaxInt64
	wrong          bool
}

func (s *scrubber) auditIndexes(l *Log, f scrubTarget) (a *indexAudit, err error) {
	a = &indexAudit{base: f.base, pending: -1, largest: -1, final: math.MaxInt64}
	offsets, times := unknown, unknown
	if f.segment != nil {
		offsets, times = f.segment.offsets.state.Load(), f.segment.times.state.Load()
	}
	if a.offsets, err = a.read(l, indexSuffix, offsetEntry, offsets); err != nil {
		return nil, err
	}
	if a.times, err = a.read(l, timeIndexSuffix, timeEntry, times); err != nil {
		return nil, err
	}
	if f.inactive && len(a.times) > 0 && times.n.Load() == 0 {
		a.final = timestampOf(a.times[len(a.times)-timeEntry:])
	}
	return a, s.charge(len(a.offsets) + len(a.times))
}

// read returns the entries of a file that are in use, without the zeros that a crash leaves.
func (a *indexAudit) read(l *Log, suffix string, width int, st *indexState) ([]byte, error) {
	data, err := l.readIfPresent(offsetName(a.base, suffix), maxScrubbedIndex)
	if st.known {
		data = data[:min(len(data), st.inFile*width)]
	}
	if len(data)%width != 0 {
		a.wrong = true
		return nil, err
	}
	for len(data) > 0 && slices.Max(data[len(data)-width:]) == 0 {
		data = data[:len(data)-width]
	}
	return data, err
}

// add checks the entries up to a batch. Kafka may index an append of several batches by the
// position of the first and the offset of the last; its oldest versions use first offsets.
func (a *indexAudit) add(h record.Batch, pos int64) {
	if len(a.offsets) > 0 && positionOf(a.offsets) <= pos {
		a.wrong = a.wrong || a.pending >= 0 || positionOf(a.offsets) < pos
		a.pending, a.offsets = a.base+relativeOf(a.offsets), a.offsets[offsetEntry:]
	}
	if 0 <= a.pending && a.pending <= h.LastOffset() {
		a.wrong = a.wrong || h.Magic() >= 2 && a.pending != h.LastOffset() && a.pending != h.BaseOffset()
		a.pending = -1
	}
	a.largest = max(a.largest, h.MaxTimestamp())
	a.wrong = a.wrong || a.largest > a.final
	for len(a.times) > 0 && a.base+int64(binary.BigEndian.Uint32(a.times[8:])) <= h.LastOffset() {
		a.wrong = a.wrong || timestampOf(a.times) != a.largest
		a.times = a.times[timeEntry:]
	}
}

// checkIndexAudit rebuilds the indexes of an intact segment if they disagree with it. An active
// segment is rolled first, because appends own its indexes.
func (l *Log) checkIndexAudit(f scrubTarget, a *indexAudit, changes uint64) error {
	if !a.wrong && a.pending < 0 && len(a.offsets)+len(a.times) == 0 {
		return nil
	}
	if err := l.ready(); err != nil {
		return err
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs := *l.segments.Load()
	s := segs[max(floorSegment(segs, f.base), 0)]
	if l.readyLoaded() != nil || l.changes.Load() != changes || s.base != f.base || f.segment != nil && s != f.segment ||
		s.damage.Load() != nil || l.dir().exhausted.Load() {
		return nil
	}
	if !a.wrong && s.size.Load() != f.size { // the remaining entries may be for later appends
		return nil
	}
	l.dir().log.Warn("corrupt index; rebuilding it from the log", "partition", l.tp.String(), "file", s.path())
	if err := l.seal(s); err != nil {
		return err
	}
	if err := s.rebuildIndexes(); err != nil {
		return err
	}
	s.knownMax.Store(false)
	return l.checkpointHeld(false)
}

// scrubSnapshots removes corrupt producer snapshots, as loading the log does with those that
// it reads. It loads the log only if there is one.
func (s *scrubber) scrubSnapshots(l *Log) error {
	corrupt := func(offset int64) (bool, int) {
		state, err := l.readSnapshot(filepath.Join(l.path(), offsetName(offset, snapshotSuffix)))
		if err != nil {
			return errors.Is(err, producerstate.ErrSnapshot), 0
		}
		return false, state.Len() * producerstate.SnapshotEntrySize
	}
	offsets, err := l.snapshotOffsets()
	if errors.Is(err, fs.ErrNotExist) { // the log has moved or was deleted
		return nil
	}
	var found []int64
	for _, offset := range offsets {
		if bad, size := corrupt(offset); bad {
			found = append(found, offset)
		} else if err := s.charge(size); err != nil {
			return err
		}
	}
	if err != nil || len(found) == 0 {
		return err
	}
	if err := l.ready(); err != nil {
		return err
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.readyLoaded() != nil {
		return nil
	}
	return l.removeSnapshots(func(offset int64) bool {
		if !slices.Contains(found, offset) {
			return false
		}
		if bad, _ := corrupt(offset); !bad { // it was being written
			return false
		}
		l.dir().log.Warn("corrupt producer snapshot; removing it", "partition", l.tp.String(), "offset", offset)
		l.entriesUnsynced.Store(true)
		return true
	})
}
