package plan

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/cut"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// This file decides when a consistent link has copied a cut, and whether it can still go back to
// it (invariant 10).

// RecoveryPoint is the last cut of its source that a link has copied completely. It is immutable.
type RecoveryPoint struct {
	Time   time.Time             `json:"time"`
	Topics map[string]PointTopic `json:"topics"`
	// A topic is newer than the cut if it matches Pattern, and is neither in Topics nor in Without.
	Pattern string   `json:"pattern"`
	Without []string `json:"without,omitempty"` // sorted

	matches func(topic string) bool `json:"-"` // Pattern
	Zxid    int64                   `json:"-"` // of its znode
	size    int                     `json:"-"` // of its znode, in bytes
}

// PointTopic is a topic at a recovery point.
type PointTopic struct {
	ID         state.TopicID    `json:"id"` // in this cluster
	Partitions []PointPartition `json:"partitions"`
	Offsets    []cut.Offset     `json:"offsets,omitempty"`
}

// PointPartition is a partition at a recovery point.
type PointPartition struct {
	Start   int64 `json:"start"` // the first offset that applications need
	Stable  int64 `json:"stable"`
	End     int64 `json:"end"`
	Changed int64 `json:"changed_ms,omitempty"` // of the partition's control
}

// The reasons why a cut is void, beside those of package cut.
var (
	errCopiedAgain = errors.New("it was truncated or copied again since the cut")
	errReplaced    = errors.New("the source has another topic of that name now")
	errSourceFills = errors.New("a link or restore is still filling it at the source")
	errOlderCut    = errors.New("the source has sent an older cut")
	errCleanedHere = errors.New("compaction here has passed the cut")
	errDeletedHere = errors.New("records that the cut needs were deleted")
	errTieredHere  = errors.New("records after the cut are only in tiered storage here")
)

// ErrNotReached means that a partition may yet reach a cut.
var ErrNotReached = errors.New("it has not been replicated up to the cut")

// Covers reports whether a topic goes back at a failover. The others keep all that has arrived.
func (p *RecoveryPoint) Covers(name string, t state.TopicNode) bool {
	if name == wire.SchemasTopic { // a record that is set aside may be read again, and no id may be reused
		return false
	}
	if _, listed := p.Topics[name]; listed {
		return true
	}
	return !t.WasTakenOver() && p.matches(name) && !p.LeavesOut(name)
}

// LeavesOut reports whether the point was completed without waiting for a topic.
func (p *RecoveryPoint) LeavesOut(name string) bool {
	_, found := slices.BinarySearch(p.Without, name)
	return found
}

// Position returns where a partition of a covered topic was at the cut. One that is newer than the cut was
// empty, and gets the zero position. It fails if a listed topic was created again, or a listed partition
// truncated, since the cut.
func (p *RecoveryPoint) Position(tp wire.TopicPartition, t state.TopicNode) (PointPartition, error) {
	stored, listed := p.Topics[tp.Topic]
	if listed && stored.ID != t.ID {
		return PointPartition{}, errCopiedAgain
	}
	if int(tp.Partition) >= len(stored.Partitions) {
		return PointPartition{}, nil
	}
	at := stored.Partitions[tp.Partition]
	if at.Changed != t.Partitions[tp.Partition].Changed {
		return PointPartition{}, errCopiedAgain
	}
	return at, nil
}

// check returns an error if a leader's log has not reached End, or if compaction or deletion may have removed
// records that the position needs.
func (at PointPartition) check(r Report) error {
	switch {
	case r.End < at.End:
		return ErrNotReached
	case at.End > 0 && r.Cleaned > at.Stable:
		return errCleanedHere
	case at.Start < at.End && r.Start > at.Start:
		return errDeletedHere
	}
	return nil
}

// CutProgress is what the controller knows when it compares the copy with a cut. The source's
// topics were listed after the cut was read, and the leaders have reported after that.
type CutProgress struct {
	Link    state.LinkNode
	Topics  map[string]state.TopicNode
	Awaited map[string]SourceTopic
	Reports Reports
	Last    *RecoveryPoint // may be nil
}

// Complete returns the recovery point for a cut that has been copied in full, apart from the topics that the
// link does not wait for. Otherwise it returns an error, with the partition or topic that is in the way if
// there is one. With ErrNotReached, the copy may still reach the cut. Any other error makes the cut void.
func (c CutProgress) Complete(from *SourceCut) (*RecoveryPoint, wire.TopicPartition, error) {
	matches, err := state.Matcher(c.Link.Topics)
	if err != nil {
		return nil, wire.TopicPartition{}, err
	}

	point := &RecoveryPoint{Time: from.At, Topics: map[string]PointTopic{}, Pattern: c.Link.Topics, matches: matches}
	without := map[string]bool{}
	for name, t := range c.Topics {
		if _, awaited := c.Awaited[name]; !awaited && t.LinkID == c.Link.ID {
			without[name] = true
		}
	}

	var behind []wire.TopicPartition
	for name, now := range c.Awaited {
		if now.Err != nil { // the cut may lack it for the same reason
			behind = append(behind, wire.TopicPartition{Topic: name})
		}
	}

	for id, topic := range from.Topics {
		name := topic.Name
		now, awaited := c.Awaited[name]
		switch {
		case !awaited && matches(name):
			without[name] = true
			continue
		case !awaited, now.Err != nil:
			continue
		case now.ID.String() != id:
			return nil, wire.TopicPartition{Topic: name}, errReplaced
		case slices.Contains(from.Filling, name):
			return nil, wire.TopicPartition{Topic: name}, errSourceFills
		}

		copied := PointTopic{ID: c.Topics[name].ID, Offsets: from.Offsets[name]}
		for index, position := range topic.Partitions {
			tp := wire.TopicPartition{Topic: name, Partition: int32(index)}
			at, err := c.completePartition(tp, position, copied.Offsets)
			if errors.Is(err, ErrNotReached) {
				behind = append(behind, tp)
			} else if err != nil {
				return nil, tp, err
			}
			copied.Partitions = append(copied.Partitions, at)
		}
		point.Topics[name] = copied
	}

	if len(behind) > 0 {
		return nil, slices.MinFunc(behind, ComparePartitions), ErrNotReached
	}

	// A cut that was taken between a topic's deletion and the next use of its name lacks both topics. The copy
	// of the deleted one must not count as newer than the cut, or a failover would set all its records aside.
	for name, now := range c.Awaited {
		_, listed := point.Topics[name]
		if t := c.Topics[name]; !listed && t.LinkID == c.Link.ID && t.SourceID.ReplacedBy(now.ID) {
			without[name] = true
		}
	}

	point.Without = slices.Sorted(maps.Keys(without))
	return point, wire.TopicPartition{}, nil
}

// completePartition returns a partition's entry in the recovery point, given its position p in the cut and the
// groups' offsets in its topic. Its errors mean the same as those of Complete.
func (c CutProgress) completePartition(tp wire.TopicPartition, p cut.Partition, offsets []cut.Offset) (PointPartition, error) {
	t := c.Topics[tp.Topic]
	at := PointPartition{Start: p.Start, Stable: p.Stable, End: p.End, Changed: t.Partitions[tp.Partition].Changed}
	if t.WasTakenOver() { // it may have deleted more than its source before it was taken over
		at.Start = firstUnread(tp.Partition, p, offsets)
	}
	r, reported := c.Reports[tp]
	switch {
	case !reported || !r.Copying || r.Changed != at.Changed || r.SourceEpoch < p.Epoch:
		return at, ErrNotReached
	case r.SourceEpoch > p.Epoch: // the new leader may have other records at these offsets
		return at, cut.ErrLeaderChanged
	case p.Start < p.End && r.SourceCleaned > p.Stable:
		return at, cut.ErrCompacted
	}
	if c.Last != nil {
		if before, err := c.Last.Position(tp, t); err == nil && before.End > at.End {
			return at, errOlderCut
		}
	}
	return at, at.check(r)
}

// firstUnread returns the first offset of a partition that some group has yet to read, or the partition's end
// if there is none. It ignores group offsets below the partition's start.
func firstUnread(partition int32, p cut.Partition, offsets []cut.Offset) int64 {
	first := p.End
	for _, o := range offsets {
		if o.Partition == partition && o.Offset >= p.Start {
			first = min(first, o.Offset)
		}
	}
	return first
}

// CheckFailover returns an error unless all of the given partitions can go back to the point.
func (p *RecoveryPoint) CheckFailover(partitions []wire.TopicPartition, topics map[string]state.TopicNode, all Reports) error {
	for _, tp := range partitions {
		at, err := p.Position(tp, topics[tp.Topic])
		r, reported := all[tp]
		if err == nil && !reported {
			return fmt.Errorf("%s has no leader here, or it does not respond, so %w", tp, ErrNotReached)
		}
		if err == nil {
			err = at.check(r)
		}
		if err == nil && at.End < r.RemoteEnd {
			err = errTieredHere
		}
		if err != nil {
			return fmt.Errorf("%s: %w", tp, err)
		}
	}
	return nil
}

// Offsets returns the groups' offsets in the topics that are wanted.
func (p *RecoveryPoint) Offsets(wanted func(topic string) bool) GroupOffsets {
	all := GroupOffsets{}
	for name, t := range p.Topics {
		if wanted(name) {
			all.AddCut(name, t.Offsets)
		}
	}
	return all
}

// AddCut adds the offsets that a cut has in a topic.
func (o GroupOffsets) AddCut(topic string, offsets []cut.Offset) {
	for _, committed := range offsets {
		key := GroupPartition{committed.Group, wire.TopicPartition{Topic: topic, Partition: committed.Partition}}
		o[key] = GroupOffset{Offset: committed.Offset, Metadata: committed.Metadata}
	}
}
