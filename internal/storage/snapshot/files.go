// Package snapshot owns the producer snapshot files of a partition. Package producerstate has
// their format.
//
// A snapshot has a checksum, and only shortens the replay of the records below it. So it is written
// and removed without an fsync while those exist.
//
// The log's maintenance lock guards a [Files], except for Offsets and Read.
//
// # Invariants
//
//  1. Save makes the transaction indexes durable first, because loading does not replay below a snapshot.
//  2. After Save, as in Kafka, each earlier snapshot is at a segment's base.
//  3. A failed write leaves no partial file.
//  4. Load durably removes the snapshots that are newer than the one it uses.
package snapshot

import (
	"errors"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
)

// Appends wait while a snapshot is taken. So it must be smaller than cheapBytes, or than
// 1/replayShare of the bytes whose replay it saves.
const (
	cheapBytes  = 64 << 10
	replayShare = 16
)

// Pending is a snapshot that was taken, and has no file yet.
type Pending struct {
	Offset int64
	Data   []byte
}

// Take returns the snapshot of a state that covers the records below an offset.
func Take(p *producerstate.State, offset int64) Pending {
	return Pending{Offset: offset, Data: p.Encode()}
}

// Files is the snapshots in one directory.
type Files struct {
	dir *partdir.Dir

	newest      int64   // the offset of the newest file, or -1
	unsynced    bool    // that file may not be durable
	replayBytes int64   // about how much loading would replay after it
	loose       []int64 // the offsets of the files that may not be at a segment's base
}

// Init prepares f for a directory. It does no I/O.
func (f *Files) Init(dir *partdir.Dir) { *f = Files{dir: dir, newest: -1} }

func name(offset int64) string { return layout.OffsetName(offset, layout.SnapshotSuffix) }

// Newest returns the offset of the newest snapshot, or -1.
func (f *Files) Newest() int64 { return f.newest }

// Unsynced reports whether SyncNewest has anything to do.
func (f *Files) Unsynced() bool { return f.newest >= 0 && f.unsynced }

// LogGrew counts bytes that follow the newest snapshot.
func (f *Files) LogGrew(bytes int64) { f.replayBytes += bytes }

// LogEmptied records that nothing is left to replay.
func (f *Files) LogEmptied() { f.replayBytes = 0 }

// SegmentMerged records that no segment begins at base any more.
func (f *Files) SegmentMerged(base int64) { f.loose = append(f.loose, base) }

// Worthwhile reports whether a snapshot of so many producers would pay for itself now.
func (f *Files) Worthwhile(producers int) bool {
	size := int64(producers * producerstate.SnapshotEntrySize)
	return size <= max(cheapBytes, f.replayBytes/replayShare)
}

// Save writes snapshots of a log, of which the last becomes the newest.
func (f *Files) Save(segs []*segment.Segment, snapshots []Pending) error {
	if len(snapshots) == 0 {
		return nil
	}
	if err := f.dir.SyncTxnIndexes(segs...); err != nil {
		return err
	}
	for _, s := range snapshots {
		if err := f.Write(s); err != nil {
			return err
		}
	}
	f.newest = snapshots[len(snapshots)-1].Offset
	f.unsynced = true
	f.replayBytes = 0
	return f.prune(segs)
}

// prune restores invariant 2. It follows each roll, and so must not list the directory.
func (f *Files) prune(segs []*segment.Segment) error {
	var kept []int64
	for _, offset := range f.loose {
		if offset >= f.newest {
			kept = append(kept, offset)
			continue
		}
		if isBase(segs, offset) {
			continue
		}
		if err := f.dir.Lazily().RemoveIfExists(name(offset)); err != nil {
			return err
		}
	}
	f.loose = kept
	return nil
}

func isBase(segs []*segment.Segment, offset int64) bool {
	i := segment.Floor(segs, offset)
	return i >= 0 && segs[i].Base == offset
}

// Write writes one snapshot, which does not count as the newest.
func (f *Files) Write(s Pending) error {
	f.loose = append(f.loose, s.Offset)
	err := f.dir.Lazily().WriteFile(name(s.Offset), s.Data)
	if err != nil {
		partial := func(offset int64) bool { return offset == s.Offset }
		return errors.Join(err, f.Remove(partial))
	}
	return nil
}

// WriteFirst gives a directory without snapshots one for records that it never had. It is durable
// after the next flush.
func (f *Files) WriteFirst(s Pending) error {
	f.newest = s.Offset
	return errors.Join(f.Write(s), f.dir.Persist(name(s.Offset)))
}

// Sync makes a snapshot durable with its name, before the records below it are removed.
func (f *Files) Sync(offset int64) error {
	return errors.Join(f.dir.Persist(name(offset)), f.dir.Sync())
}

// SyncNewest fsyncs the newest snapshot, and leaves its name to the next flush.
func (f *Files) SyncNewest() error {
	if !f.Unsynced() {
		return nil
	}
	if err := f.dir.Persist(name(f.newest)); err != nil {
		return err
	}
	f.unsynced = false
	return nil
}

// Remove removes the snapshots that match. The caller syncs the directory if one that reappeared
// after a crash would do harm.
func (f *Files) Remove(match func(offset int64) bool) error { return f.remove(f.dir.Lazily(), match) }

// Purge is Remove for snapshots that must be gone for good after the next flush.
func (f *Files) Purge(match func(offset int64) bool) error { return f.remove(f.dir.Entries, match) }

func (f *Files) remove(entries partdir.Entries, match func(offset int64) bool) error {
	offsets, err := f.Offsets()
	if err != nil {
		return err
	}
	for _, offset := range offsets {
		if !match(offset) {
			continue
		}
		if err := entries.Remove(name(offset)); err != nil {
			return err
		}
		if offset == f.newest {
			f.newest = -1
		}
	}
	return nil
}
