package storage

import (
	"iter"
)

// EpochStarts yields the log's leader epochs and their first offsets, oldest first.
func (l *Log) EpochStarts() iter.Seq2[int32, int64] {
	return func(yield func(int32, int64) bool) {
		_ = l.ready()
		for _, e := range l.epochs.All() {
			if !yield(e.Epoch, e.Start) {
				return
			}
		}
	}
}

// OwnEndOfEpoch is EndOffsetForEpoch for a follower that compares its log with the leader's. It also
// counts an emptied log's last record, so the result can be below the log start offset.
func (l *Log) OwnEndOfEpoch(epoch int32) EpochEnd {
	if l.ready() != nil {
		return EpochEnd{Epoch: -1, EndOffset: -1}
	}
	return l.epochs.EndWithDeleted(epoch, l.segments.End())
}

// ForgetDeletedAfter drops the epoch of an emptied log's last record if it is beyond the partition's leader
// epoch, as after a restore of ZooKeeper. No leader could compare it, and later it would win elections.
func (l *Log) ForgetDeletedAfter(leaderEpoch int32) {
	if l.epochs.ForgetDeletedAfter(leaderEpoch) {
		l.manifestChanged()
	}
}

// raiseStartLocked moves the log start offset up to an offset within the log, and reports whether that
// is a change. The caller holds l.mu while the log is idle, so no truncation changes the epochs meanwhile.
func (l *Log) raiseStartLocked(offset int64) bool {
	if !l.segments.RaiseStart(offset) {
		return false
	}
	l.noteDeletion(offset)
	l.epochs.TruncateFromStart(offset)
	return true
}

// noteDeletion keeps the epoch of the last record if a deletion below an offset empties the log (invariant 38).
func (l *Log) noteDeletion(below int64) {
	if below == l.segments.End() {
		l.epochs.Emptied(below)
	}
}

// A batch's CRC omits its leader epoch. Until the checkpoint has an epoch, its first batch is the
// only evidence for it, and a lowered epoch there looks like the previous one. So the checkpoint is
// written at once, in the background and without an fsync.

// noteEpochLocked is called with the epoch of each appended batch. The caller holds l.mu.
func (l *Log) noteEpochLocked(epoch int32) {
	if epoch == l.mu.appendedEpoch || l.copying {
		return
	}
	l.mu.appendedEpoch = epoch
	l.dir().begun.Add(l)
}

// saveBegunEpochs writes the checkpoints of the logs that have begun an epoch. The next tick
// covers those that it skips.
func (d *logDir) saveBegunEpochs() {
	for l := range d.begun.Take() {
		if l.dir() != d || !d.Online() || d.space.Exhausted() {
			continue
		}
		if err := l.saveEpochsSoon(); err != nil {
			d.failUnlessFull(err)
		}
	}
}
