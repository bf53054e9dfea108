package mirror

import (
	"barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
)

// This file decides what a link does to the offsets of this cluster's groups (invariant 5). It has no I/O.

type localOffsets = map[wire.TopicPartition]group.StoredOffset

// offsetCopy is one offset of the source, as the controller sends it to a coordinator.
type offsetCopy struct {
	Offset
	previous int64 // what this controller last copied, or -1
	start    int64 // the log start offset here if the offset is not safe yet, or else -1
}

func (c offsetCopy) safe() bool { return c.start < 0 }

// inferredOrigin judges a commit whose origin was not recorded: that of a share group, or one from
// 0.4.0. A copy is recognized by its value or, after a change of controller, by having no leader epoch.
func inferredOrigin(here group.StoredOffset, previous int64) group.Origin {
	copied := here.LeaderEpoch < 0
	if previous >= 0 {
		copied = here.Offset == previous
	}
	if copied {
		return group.Copied
	}
	return group.Own
}

// decideCopy returns what a group should have in a partition. That is here if nothing changes.
// recorded says that a commit without an origin is a consumer's own.
func decideCopy(c offsetCopy, here group.StoredOffset, exists, recorded bool) group.StoredOffset {
	copied := copiedOffset(c.Offset)
	if exists && here.Origin == group.Own && !recorded {
		here.Origin = inferredOrigin(here, c.previous)
	}
	own := exists && here.Origin == group.Own
	switch {
	case c.safe() && (!own || copied.Offset > here.Offset):
		return copied
	case own:
		return here
	case !exists || here.Origin == group.Provisional:
		// Without an offset, auto.offset.reset=latest would skip everything after a failover.
		return provisional(c.TopicPartition, c.start)
	case copied.Offset < here.Offset:
		copied.Origin = here.Origin
		return copied
	}
	return here
}

// copiedOffset has no leader epoch. With the source's, consumers would ignore this cluster's metadata.
func copiedOffset(o Offset) group.StoredOffset {
	return group.StoredOffset{TopicPartition: o.TopicPartition, Offset: o.Offset, LeaderEpoch: -1,
		Metadata: o.Metadata, Origin: group.Copied}
}

func provisional(tp wire.TopicPartition, start int64) group.StoredOffset {
	return group.StoredOffset{TopicPartition: tp, Offset: start, LeaderEpoch: -1, Origin: group.Provisional}
}

// copyPlan is the outcome of decideCopies.
type copyPlan struct {
	changes []group.StoredOffset
	// kept and replaced are the safe offsets that differ from those here.
	kept, replaced []OffsetDifference
	atStart        bool // an offset that is not safe leaves the group at the log start
}

func decideCopies(g groupCopy, committed localOffsets, recorded bool) (plan copyPlan) {
	for i := range g.Offsets {
		c := g.at(i)
		here, exists := committed[c.TopicPartition]
		if !exists {
			here.Offset = -1
		}
		next := decideCopy(c, here, exists, recorded)
		if next != here {
			plan.changes = append(plan.changes, next)
		}
		difference := OffsetDifference{g.Name, c.Topic, c.Partition, here.Offset, c.Offset.Offset}
		switch {
		case !c.safe():
			plan.atStart = plan.atStart || next.Offset <= c.start
		case difference.Here == difference.Source:
		case next.Offset == difference.Source:
			plan.replaced = append(plan.replaced, difference)
		default:
			plan.kept = append(plan.kept, difference)
		}
	}
	return plan
}

// decideTakeover returns the changes to a group's offsets in partitions that follow their source again
// from the limits. Its own commits become replaceable, and none may point into what was set aside.
func decideTakeover(committed localOffsets, limits []Offset) (changes []group.StoredOffset) {
	for _, limit := range limits {
		here, exists := committed[limit.TopicPartition]
		next := here
		if next.Origin == group.Own {
			next.Origin = group.Replaceable
		}
		if next.Offset > limit.Offset {
			next.Offset = limit.Offset
			next.LeaderEpoch = -1
			next.Metadata = ""
		}
		if exists && next != here {
			changes = append(changes, next)
		}
	}
	return changes
}

// restartsAtFailover reports whether an offset must become the log start offset. distrusted says that
// the source has the group, and that results of its earlier work here may have been set aside.
func restartsAtFailover(here group.StoredOffset, start int64, distrusted bool) bool {
	switch here.Origin {
	case group.Provisional:
		return true
	case group.Replaceable:
		return distrusted
	case group.Copied:
		return here.Offset < start // the consumer's reset policy might skip the whole log
	}
	return false
}
