package plan

import "barnabas/internal/protocol/record"

// Verdict is the result of comparing two logs at one offset.
type Verdict int8

const (
	Undecided Verdict = iota // retention or compaction has removed the evidence
	Identical
	Different
)

// CompareBatches decides from their headers whether two logs have the same batch. The verdict is Undecided if
// a batch is missing, if their offsets do not overlap, or if compaction may explain the difference.
func CompareBatches(a, b record.Batch) Verdict {
	if len(a) == 0 || len(b) == 0 {
		return Undecided
	}
	sameRange := a.BaseOffset() == b.BaseOffset() && a.LastOffset() == b.LastOffset()
	// Some clients send a sequence without a producer id, and compaction here does not keep that.
	sameSequence := !a.HasProducerID() || a.BaseSequence() == b.BaseSequence()
	sameProducer := a.ProducerID() == b.ProducerID() && sameSequence
	switch {
	case sameRange && a.CRC() == b.CRC():
		return Identical
	case a.LastOffset() < b.BaseOffset() || b.LastOffset() < a.BaseOffset():
		return Undecided
	case sameRange && sameProducer && (cleaned(a) || cleaned(b)):
		return Undecided
	}
	return Different
}

// cleaned reports whether a batch shows signs of compaction: a delete horizon, or fewer records than offsets.
func cleaned(b record.Batch) bool {
	_, hasHorizon := b.DeleteHorizon()
	return hasHorizon || b.Count() <= b.LastOffsetDelta()
}

// LastCommon returns the end of the last batch in [low, high) that it finds in both logs, or 0. probe returns
// the end of the batch at an offset if both logs have it, else 0. The search begins at the end, where
// compaction is least likely to hide a match. It steps back by doubling distances until a batch matches, and
// then bisects. A hidden match only makes more records be copied again.
func LastCommon(low, high int64, probe func(offset int64) (int64, error)) (common int64, err error) {
	for step := int64(1); low < high; {
		offset := low + (high-low)/2
		if common == 0 {
			offset, step = max(high-step, low), 2*step
		}
		switch next, err := probe(offset); {
		case err != nil:
			return -1, err
		case next > 0:
			common, low = next, next
		default:
			high = offset
		}
	}
	return common, nil
}

// The reasons for a stop in which a leader has not truncated. They are stored in state.Control.Stopped.
const (
	// MissedTombstones means that only a new copy of the partition lets it follow its source.
	MissedTombstones = "mirroring was behind for longer than delete.retention.ms and may have missed tombstones; " +
		"`mirror resume --truncate` sets the whole partition aside and copies it again"
	// TailIsRemote means that only deleting the topic here lets it follow its source.
	TailIsRemote = "the logs differ at records that are only in tiered storage here, where they cannot be set aside"
	// HistoryAtRisk means that [Log.LosesHistory] holds.
	HistoryAtRisk = "this compacted partition can only be set aside as a whole, and the source lacks its oldest records; " +
		"`mirror resume --truncate --follow-deletions` gives those up"
)

// Log is a partition that keeps its history, and is about to be truncated.
type Log struct {
	Start, End int64 // of the records that its own retention keeps
	Cleaned    int64 // how far it is compacted
}

// LosesHistory reports whether following the source would set aside records that both logs once had, and that cannot be
// copied again (invariant 8). The logs agree below common. whole says that the log must be set aside in any case.
func (l Log) LosesHistory(common, sourceStart int64, whole bool) bool {
	// A record of the tail may have replaced an older one, so storage then sets the whole log aside.
	whole = whole || common < min(l.Cleaned, l.End)
	return whole && l.Start < min(common, sourceStart)
}
