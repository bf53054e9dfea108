package storage

import (
	"encoding/binary"
	"hash/crc32"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
)

// A wrong log start offset deletes records, and followers adopt it from their leader.
// Its checkpoint has a checksum, unless Kafka or an older release wrote it. Every broker
// also moves the first leader epoch up to the log start offset, which is a second copy.
// But the first epoch also starts late if its checkpoint was once removed under Kafka, so
// it raises the offset only if txnSumsFile confirms it.

// startDoubt is the reason to compare a checkpointed log start offset with the epochs.
type startDoubt int8

const (
	startTrusted   startDoubt = iota
	startUnchecked            // no checksum; the clean shutdown has saved the epochs too
	startCorrupt
)

// verifyStart corrects l.found.start while the log loads. firstEpoch is where the first
// checkpointed leader epoch starts, or -1; listed is the startSum in txnSumsFile.
func (l *Log) verifyStart(segs []*segment, firstEpoch, end int64, listed txnSum) {
	stored := l.found.start
	switch {
	case l.found.startDoubt == startTrusted:
	case l.found.startDoubt == startUnchecked:
		if firstEpoch >= 0 {
			l.found.start = min(stored, firstEpoch)
		}
	case firstEpoch >= 0 && firstEpoch <= end && epochAt(segs, segs[0].base).epoch >= 0: // old formats precede the first epoch
		if firstEpoch < stored || listed == startSum(firstEpoch) {
			l.found.start = firstEpoch
		}
	case stored != end: // a log without readable records has no epochs
		l.found.start = 0
	}
	if base := segs[0].base; max(stored, base) != max(l.found.start, base) {
		l.dir().log.Warn("log-start-offset-checkpoint is wrong; using the first leader epoch's offset", "partition", l.tp.String(),
			"checkpointed", stored, "log_start_offset", max(l.found.start, base))
	}
}

// saveRestoredStarts replaces the corrupt checkpoints of recovered logs. Their epochs may no longer
// show the offsets after another crash.
func saveRestoredStarts(logs []*Log) {
	saved := map[*logDir]bool{}
	for _, l := range logs {
		if d := l.dir(); l.found.startDoubt == startCorrupt && !saved[d] && !d.exhausted.Load() {
			saved[d] = true
			_ = d.saveStarts(false) // a failure takes the directory offline
		}
	}
}

// startSum returns the checksum of a log start offset.
func startSum(offset int64) txnSum {
	return txnSum{1, crc32.Checksum(binary.BigEndian.AppendUint64(nil, uint64(offset)), castagnoli)}
}

// noteSuffix follows the topic in an entry of the checkpoint that only notes a log's start offset,
// and raises it for no broker. No topic can have such a name, so Kafka and older releases drop the
// entry, like the checksum, when they first apply retention. While a log has either kind of entry
// under the checksum, none of them has therefore outdated its manifest.
const noteSuffix = "#"

func noteKey(tp wire.TopicPartition) wire.TopicPartition {
	tp.Topic += noteSuffix
	return tp
}

// startEntry returns the log's entry in the checkpoint, if it has one.
func (l *Log) startEntry() (checkpoint.Entry, bool) {
	switch {
	case l.startRaised.Load():
		return checkpoint.Entry{Partition: l.tp, Offset: l.start.Load()}, true
	case !l.hasManifest.Load():
		return checkpoint.Entry{}, false
	case len(*l.segments.Load()) == 0: // it was not loaded
		return checkpoint.Entry{Partition: noteKey(l.tp), Offset: l.found.listedStart}, true
	}
	return checkpoint.Entry{Partition: noteKey(l.tp), Offset: l.start.Load()}, true
}

// notesPerTick bounds how often logs write the checkpoint for their notes. Each write costs as
// much as the directory has logs.
const notesPerTick = 8

// noteStart records whether the log has a manifest. A new note is saved by the next tick or, with
// now, at once: a crash then leaves no manifest without one.
func (l *Log) noteStart(listed, now bool) error {
	d := l.dir()
	if l.copying || l.hasManifest.Swap(listed) || !listed {
		return nil
	}
	if d.newNotes.Add(1) > notesPerTick || !now || d.bulk.Load() || d.tight.Load() {
		return nil
	}
	return d.saveStarts(true)
}
