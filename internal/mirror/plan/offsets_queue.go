package plan

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
)

// A commit says that the work before it is done, and the results of that work may be in any topic.
// So the controller reads the source's group offsets, then its end offsets, and the group offsets
// become safe only when every partition here has reached those ends (invariant 9).

// maxWaiting bounds the snapshots in memory.
const maxWaiting = 8

// GroupPartition identifies a group's offset.
type GroupPartition struct {
	Group string
	wire.TopicPartition
}

// GroupOffset is an offset of the source.
type GroupOffset struct {
	Offset   int64
	Metadata string
	Share    bool
}

// GroupOffsets has the source's offsets by group and partition. It is immutable once it is in a queue.
type GroupOffsets map[GroupPartition]GroupOffset

// OffsetsIn returns the groups' offsets in some topics.
func OffsetsIn(groups []Group, topics map[string]SourceTopic) GroupOffsets {
	offsets := GroupOffsets{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			if _, mirrored := topics[o.Topic]; mirrored && o.Offset >= 0 {
				offsets[GroupPartition{g.Name, o.TopicPartition}] = GroupOffset{o.Offset, o.Metadata, g.Share}
			}
		}
	}
	return offsets
}

// Groups returns the groups that have offsets.
func (o GroupOffsets) Groups() map[string]bool {
	names := map[string]bool{}
	for key := range o {
		names[key.Group] = true
	}
	return names
}

// HasShareGroups reports whether any offset is that of a share group.
func (o GroupOffsets) HasShareGroups() bool {
	for _, offset := range o {
		if offset.Share {
			return true
		}
	}
	return false
}

// Snapshot is what the source had at about one time, read in the order of the fields.
type Snapshot struct {
	// Starts may be applied once the offsets are: an application commits before it deletes its input.
	Starts  map[wire.TopicPartition]int64
	Offsets GroupOffsets
	Ends    map[wire.TopicPartition]int64
	At      time.Time
	Cut     *SourceCut // what it was made from, if the link is consistent
}

// ProgressCheck decides whether the copy has everything below a snapshot's ends.
type ProgressCheck struct {
	Awaited map[string]SourceTopic // other topics were deleted at the source, or have left the link
	Reports Reports
	// SourceLost accepts partitions that cannot be compared with the source now.
	SourceLost bool
}

// Missing returns a partition of an awaited topic that is not known to have reached the snapshot's end, if
// there is one. Its leader has not reported, its report is not usable, or its last stable offset is below that
// end. Of several, it returns the first in string order.
func (c ProgressCheck) Missing(s Snapshot) (first wire.TopicPartition, found bool) {
	for tp, end := range s.Ends {
		if _, awaited := c.Awaited[tp.Topic]; !awaited || end == 0 {
			continue
		}
		r, reported := c.Reports[tp]
		if reported && c.usable(r) && r.decidedUpTo(end) {
			continue
		}
		if !found || tp.String() < first.String() {
			first = tp
			found = true
		}
	}
	return first, found
}

// usable reports whether a partition's records count as the source's. Once the source is lost, they cannot be
// compared, so it is enough that the partition is neither stopped nor being truncated.
func (c ProgressCheck) usable(r Report) bool {
	return r.Copying || (c.SourceLost && !r.Stopped && !r.Truncating)
}

// OffsetQueue has the source's offsets, from when they are read until they are safe. It is immutable.
type OffsetQueue struct {
	Latest  GroupOffsets // nil until the first read
	Safe    Snapshot
	Waiting []Snapshot // oldest first
	Since   time.Time  // when Safe was read, or when the queue was last found current
}

// Current reports whether the latest offsets are safe, and no snapshot is waiting.
func (q OffsetQueue) Current() bool {
	return len(q.Waiting) == 0 && maps.Equal(q.Latest, q.Safe.Offsets)
}

// Read returns the queue with offsets as its latest, and with no safe or waiting offset above them. complete
// is false if some groups could not be read. The earlier entries that offsets lacks then remain.
func (q OffsetQueue) Read(offsets GroupOffsets, complete bool, now time.Time) OffsetQueue {
	if q.Current() {
		q.Since = now
	}
	if !complete {
		merged := GroupOffsets{}
		maps.Copy(merged, q.Latest)
		maps.Copy(merged, offsets)
		offsets = merged
	}
	q.Latest = offsets
	// A reset or deletion at the source voids what was read before it, since the group does that work
	// again. The lower offset itself need not wait: it only repeats work.
	q.Safe.Offsets = q.Safe.Offsets.AtMost(offsets)
	q.Waiting = slices.Clone(q.Waiting)
	for i := range q.Waiting {
		q.Waiting[i].Offsets = q.Waiting[i].Offsets.AtMost(offsets)
	}
	return q
}

// AtMost returns the offsets of o, each lowered to its entry in limits, and without those that limits lacks.
// It does not modify o, and returns o itself if nothing changes.
func (o GroupOffsets) AtMost(limits GroupOffsets) GroupOffsets {
	result := o
	shared := true
	for key, offset := range o {
		limit, remains := limits[key]
		if remains && limit.Offset >= offset.Offset {
			continue
		}
		if shared {
			result = maps.Clone(o)
			shared = false
		}
		if remains {
			result[key] = limit
		} else {
			delete(result, key)
		}
	}
	return result
}

// Add queues a snapshot. A full queue drops the one whose neighbors are closest in time. It never drops the
// new one, nor the oldest, so a copy that is always behind still makes progress.
func (q OffsetQueue) Add(s Snapshot) OffsetQueue {
	q.Waiting = append(slices.Clone(q.Waiting), s)
	if len(q.Waiting) <= maxWaiting {
		return q
	}
	interval := func(i int) time.Duration { return q.Waiting[i+1].At.Sub(q.Waiting[i-1].At) }
	drop := 1
	for i := 2; i < len(q.Waiting)-1; i++ {
		if interval(i) < interval(drop) {
			drop = i
		}
	}
	q.Waiting = slices.Delete(q.Waiting, drop, drop+1)
	return q
}

// Advance finds the newest waiting snapshot that the copy has reached, makes it the safe one, and drops those
// before it. If there is none, it returns the queue unchanged.
func (q OffsetQueue) Advance(check ProgressCheck) OffsetQueue {
	for i, s := range slices.Backward(q.Waiting) {
		if _, found := check.Missing(s); !found {
			q.Safe = s
			q.Waiting = q.Waiting[i+1:]
			q.Since = s.At
			break
		}
	}
	return q
}

// wanted returns a group's safe offset if it has one, and otherwise its latest offset at the source.
func (q OffsetQueue) wanted(key GroupPartition) (o GroupOffset, safe bool) {
	o, safe = q.Safe.Offsets[key]
	if !safe {
		return q.Latest[key], false
	}
	return o, true
}
