package backup

import (
	"cmp"
	"slices"
	"time"
)

// point names the snapshot that a restore of the cluster uses by default: the newest that
// completes a cut. In a backup that has none yet, it is the last one that was taken without cuts.
type point struct {
	Seq  int64     `json:"seq"` // 0: there is none
	Time time.Time `json:"time,omitzero"`
	// CompleteAt is Time, or earlier if that snapshot is known to lack something.
	CompleteAt time.Time `json:"complete_at,omitzero"`
}

// span is the offsets [Start, End) of a partition that belong to a cut.
type span struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
}

// point returns the snapshot's restore point. A snapshot that was taken without cuts is its own point.
func (s *snapshot) point() point {
	if s.Point != nil {
		return *s.Point
	}
	return point{s.Seq, s.Time, s.copiedUpTo()}
}

func (s *snapshot) completesCut() bool { return s.Point != nil && s.Point.Seq == s.Seq }

// atCut returns the snapshot as it would be if it ended at the cut that it completes. omit has the ids of topics that
// count as deleted. Topics that are deleted in the result keep their whole copies.
func (s *snapshot) atCut(omit []string) *snapshot {
	view := *s
	view.Time = s.Point.Time
	view.Topics = map[string]*topic{}
	for id, whole := range s.Topics {
		t := *whole
		if t.Cut != nil { // it may have been deleted while the cut was pending
			t.DeletedAt = time.Time{}
		}
		if slices.Contains(omit, id) {
			t.DeletedAt = s.Time
		}

		if t.deleted() {
			view.Topics[id] = &t
			continue
		}
		if t.Cut == nil { // created after the cut
			continue
		}

		t.Partitions = slices.Clone(t.Partitions[:len(t.Cut)])
		for i, offsets := range t.Cut {
			p := &t.Partitions[i]
			p.Copy.clip(0, offsets.End)
			p.Copy.Start = offsets.Start
			p.Copy.End = offsets.End
			p.CompleteAt = view.Time
		}
		view.Topics[id] = &t
	}
	return &view
}

// hasRecordsBeyond reports whether some partition's copy ends later in s than in an earlier state of the backup, or
// is new and not empty. Deleted topics do not count.
func (s *snapshot) hasRecordsBeyond(earlier *snapshot) bool {
	for id, t := range s.Topics {
		then := cmp.Or(earlier.Topics[id], &topic{})
		for i, p := range t.Partitions {
			end := p.Copy.Start
			if i < len(then.Partitions) {
				end = then.Partitions[i].Copy.End
			}
			if p.Copy.End > end && !t.deleted() {
				return true
			}
		}
	}
	return false
}

// safeOffsets returns group offsets that skip no work, for a topic whose current offsets are in no complete cut. The
// current ones are unsafe, because records that a group wrote before its commit may be missing from the backup. So a
// group keeps its previous offset, or gets the previous log start if it had none, unless its current offset is
// lower. previous may be nil.
func (t *topic) safeOffsets(previous *topic) (safe []groupOffset) {
	type key struct {
		group
		partition int32
	}
	known := map[key]groupOffset{}
	for _, o := range cmp.Or(previous, &topic{}).Offsets {
		known[key{o.group, o.Partition}] = o
	}
	for _, current := range t.Offsets {
		earlier, found := known[key{current.group, current.Partition}]
		if !found {
			earlier = groupOffset{group: current.group, Partition: current.Partition}
			earlier.Offset = t.earlierStart(previous, int(current.Partition))
		}
		if current.Offset <= earlier.Offset { // the group has been reset, or has not moved
			earlier = current
		}
		safe = append(safe, earlier)
	}
	return safe
}

// earlierStart returns the lower of a partition's log start offsets in the previous snapshot and in this one. A new
// group may have read, and then purged, the records between the two. It returns this snapshot's if there was no
// previous copy, and 0 for an unknown partition.
func (t *topic) earlierStart(previous *topic, index int) int64 {
	if index < 0 || index >= len(t.Partitions) {
		return 0
	}

	start := t.Partitions[index].Copy.Start
	if previous != nil && index < len(previous.Partitions) && previous.Partitions[index].Copy.begun() {
		return min(start, previous.Partitions[index].Copy.Start)
	}
	return start
}
