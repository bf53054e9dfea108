package mirror

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
)

// A commit says that the work before it is done, and the results of that work may be in any topic.
// So the controller reads the source's group offsets, then its end offsets, and the group offsets
// become safe only when every partition here has reached those ends (invariant 9). This file has no I/O.

// maxWaiting bounds the snapshots in memory.
const maxWaiting = 8

type groupPartition struct {
	group string
	wire.TopicPartition
}

type groupOffset struct {
	offset   int64
	metadata string
	share    bool
}

// groupOffsets is immutable once it is in a queue.
type groupOffsets map[groupPartition]groupOffset

// offsetsIn returns the groups' offsets in some topics.
func offsetsIn(groups []Group, topics map[string]SourceTopic) groupOffsets {
	offsets := groupOffsets{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			if _, mirrored := topics[o.Topic]; mirrored && o.Offset >= 0 {
				offsets[groupPartition{g.Name, o.TopicPartition}] = groupOffset{o.Offset, o.Metadata, g.Share}
			}
		}
	}
	return offsets
}

func (o groupOffsets) groups() map[string]bool {
	names := map[string]bool{}
	for key := range o {
		names[key.group] = true
	}
	return names
}

func (o groupOffsets) hasShareGroups() bool {
	for _, offset := range o {
		if offset.share {
			return true
		}
	}
	return false
}

// snapshot is what the source had at about one time, read in the order of the fields.
type snapshot struct {
	// starts may be applied once the offsets are: an application commits before it deletes its input.
	starts  map[wire.TopicPartition]int64
	offsets groupOffsets
	ends    map[wire.TopicPartition]int64
	at      time.Time
	cut     *sourceCut // what it was made from, if the link is consistent
}

// progressCheck decides whether the copy has everything below a snapshot's ends.
type progressCheck struct {
	awaited map[string]SourceTopic // other topics were deleted at the source, or have left the link
	reports reports
	// sourceLost accepts partitions that cannot be compared with the source now.
	sourceLost bool
}

// missing returns the first partition that lacks something, if there is one.
func (c progressCheck) missing(s snapshot) (first wire.TopicPartition, found bool) {
	for tp, end := range s.ends {
		if _, awaited := c.awaited[tp.Topic]; !awaited || end == 0 {
			continue
		}
		r, reported := c.reports[tp]
		if reported && c.usable(r) && r.decidedEnd() >= end {
			continue
		}
		if !found || tp.String() < first.String() {
			first = tp
			found = true
		}
	}
	return first, found
}

// usable reports whether a partition's records are the source's.
func (c progressCheck) usable(r report) bool {
	return r.Copying || (c.sourceLost && !r.Stopped && !r.Truncating)
}

// decidedEnd returns the offset below which all records are replicated, and all transactions ended.
func (r report) decidedEnd() int64 {
	switch {
	case r.Stable != nil:
		return *r.Stable
	case r.OpenTransaction: // a leader of 0.4.0 does not say where it began
		return 0
	}
	return r.End
}

// offsetQueue has the source's offsets, from when they are read until they are safe. It is immutable.
type offsetQueue struct {
	latest  groupOffsets // nil until the first read
	safe    snapshot
	waiting []snapshot // oldest first
	since   time.Time  // when the oldest offsets that are not safe yet were read
}

// current reports whether the latest offsets are safe.
func (q offsetQueue) current() bool {
	return len(q.waiting) == 0 && maps.Equal(q.latest, q.safe.offsets)
}

// read notes the source's offsets. If some groups could not be read, their earlier offsets remain.
func (q offsetQueue) read(offsets groupOffsets, complete bool, now time.Time) offsetQueue {
	if q.current() {
		q.since = now
	}
	if !complete {
		merged := groupOffsets{}
		maps.Copy(merged, q.latest)
		maps.Copy(merged, offsets)
		offsets = merged
	}
	q.latest = offsets
	// A reset or deletion at the source voids what was read before it, since the group does that work
	// again. The lower offset itself need not wait: it only repeats work.
	q.safe.offsets = q.safe.offsets.atMost(offsets)
	q.waiting = slices.Clone(q.waiting)
	for i := range q.waiting {
		q.waiting[i].offsets = q.waiting[i].offsets.atMost(offsets)
	}
	return q
}

// atMost returns the offsets that limits has too, lowered to those.
func (o groupOffsets) atMost(limits groupOffsets) groupOffsets {
	result := o
	shared := true
	for key, offset := range o {
		limit, remains := limits[key]
		if remains && limit.offset >= offset.offset {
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

// add queues a snapshot. A full queue drops the one that leaves the shortest interval. It keeps the
// oldest, so a copy that is always behind still makes progress.
func (q offsetQueue) add(s snapshot) offsetQueue {
	q.waiting = append(slices.Clone(q.waiting), s)
	if len(q.waiting) <= maxWaiting {
		return q
	}
	interval := func(i int) time.Duration { return q.waiting[i+1].at.Sub(q.waiting[i-1].at) }
	drop := 1
	for i := 2; i < len(q.waiting)-1; i++ {
		if interval(i) < interval(drop) {
			drop = i
		}
	}
	q.waiting = slices.Delete(q.waiting, drop, drop+1)
	return q
}

// advance makes the newest snapshot safe that the copy has reached.
func (q offsetQueue) advance(check progressCheck) offsetQueue {
	for i, s := range slices.Backward(q.waiting) {
		if _, found := check.missing(s); !found {
			q.safe = s
			q.waiting = q.waiting[i+1:]
			q.since = s.at
			break
		}
	}
	return q
}

// wanted returns the offset that a group should have here, and whether it is safe.
func (q offsetQueue) wanted(key groupPartition) (o groupOffset, safe bool) {
	o, safe = q.safe.offsets[key]
	if !safe {
		return q.latest[key], false
	}
	return o, true
}
