package wire

import "slices"

// Lineage describes the log that a leader took over. That log holds every record committed
// until then, so the earlier epochs that it lacks are superseded: none of their records is
// committed. It stands in for the empty record with which a Raft leader begins its term.
//
// Only a partition's latest lineage counts. A leader that saves none commits no record that
// is older than a superseded epoch, so the plain order of epochs protects its commits.
type Lineage struct {
	LeaderEpoch int32
	Epochs      []int32 // those of the log's LogEnd
	EndOffset   int64
}

// NeedsLineage reports whether the leader of an epoch must save its lineage before it
// advances the high watermark of this log: an epoch that the log lacks follows an
// uncommitted record, and another replica may have records of that epoch.
func (e LogEnd) NeedsLineage(leaderEpoch int32, highWatermark int64) bool {
	next := EpochStart{leaderEpoch, e.Offset}
	for i := len(e.Epochs) - 1; i >= 0 && next.Offset > highWatermark; i-- {
		if e.Epochs[i].Epoch < next.Epoch-1 {
			return true
		}
		next = e.Epochs[i]
	}
	return false
}

// Lineage returns the lineage of a leader that takes over this log.
func (e LogEnd) Lineage(leaderEpoch int32) Lineage {
	l := Lineage{LeaderEpoch: leaderEpoch, EndOffset: e.Offset}
	for _, s := range e.Epochs {
		l.Epochs = append(l.Epochs, s.Epoch)
	}
	return l
}

// Supersedes reports whether an epoch is superseded. One before the first of l.Epochs is
// not, but loses to all of them anyway.
func (l Lineage) Supersedes(epoch int32) bool {
	return len(l.Epochs) > 0 && l.Epochs[0] < epoch && epoch < l.LeaderEpoch && !slices.Contains(l.Epochs, epoch)
}

// Trim returns the end of a log without the superseded epochs that it ends with.
func (l Lineage) Trim(e LogEnd) LogEnd {
	for n := len(e.Epochs); n > 0 && l.Supersedes(e.Epochs[n-1].Epoch); n-- {
		e.Epoch, e.Offset, e.Epochs = -1, e.Epochs[n-1].Offset, e.Epochs[:n-1]
		if n > 1 {
			e.Epoch = e.Epochs[n-2].Epoch
		}
	}
	return e
}

// Behind is [LogEnd.Behind] without superseded epochs. They only break ties, so that no
// record is given up for nothing.
func (l Lineage) Behind(a, b LogEnd) bool {
	x, y := l.Trim(a), l.Trim(b)
	return x.Behind(y) || !y.Behind(x) && a.Behind(b)
}

// Lacks reports whether a log may lack some of the lineage's records that are older than
// an epoch.
func (l Lineage) Lacks(e LogEnd, before int32) bool {
	e = l.Trim(e)
	return len(l.Epochs) > 0 && e.Epoch < before && e.Behind(LogEnd{Epoch: l.Epochs[len(l.Epochs)-1], Offset: l.EndOffset})
}
