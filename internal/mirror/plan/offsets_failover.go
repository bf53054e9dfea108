package plan

import "barnabas/internal/coordinator/group"

// LocalGroup is a consumer group's offsets here, in the topics of a link.
type LocalGroup struct {
	Name        string
	Coordinator int32
	Offsets     []group.StoredOffset // apart from Own
	Own         []group.StoredOffset `json:",omitempty"` // what its consumers have committed here
	// InUse means that the group has members here, or commits of its own.
	InUse      bool
	HasMembers bool `json:",omitempty"`
}

// Failover decides the offsets of consumer groups when topics become writable without the source.
// The package comment has its rules.
type Failover struct {
	Truncated    bool // the link has set records aside
	Reports      Reports
	SourceGroups map[string]bool
	Safe         map[GroupPartition]Offset
	AtPoint      GroupOffsets // nil unless the topics go back to the recovery point
}

// FailoverAction says what becomes of an offset.
type FailoverAction int8

// The actions.
const (
	Keep          FailoverAction = iota
	KeepPastPoint                // a consumer's own commit is beyond the cut's offset
	TakePoint                    // going back to the recovery point commits the result
	TakeSafe                     // the caller commits the result
	Restart                      // likewise, and the group is named
)

// Decide returns the offset that a group should have after the failover, and how it gets it. Going back to the
// recovery point may still lower that offset to the partition's new end.
func (f Failover) Decide(name string, here group.StoredOffset) (group.StoredOffset, FailoverAction) {
	key := GroupPartition{name, here.TopicPartition}
	atPoint, inPoint := f.AtPoint[key]
	safe, hasSafe := f.Safe[key]
	report, startKnown := f.Reports[here.TopicPartition]
	atStart := provisional(here.TopicPartition, report.Start)
	resultsMayBeGone := here.Origin == group.Replaceable && f.Truncated
	switch {
	case here.Origin == group.Own && f.AtPoint != nil && here.Offset > atPoint.Offset:
		return here, KeepPastPoint
	case here.Origin == group.Own:
		return here, Keep
	case inPoint:
		return copiedOffset(Offset{here.TopicPartition, atPoint.Offset, atPoint.Metadata}), TakePoint
	case resultsMayBeGone && hasSafe: // members have kept the ordinary copy from it
		return copiedOffset(safe), TakeSafe
	case resultsMayBeGone && f.SourceGroups[name] && startKnown:
		return atStart, Restart
	case here.Origin == group.Provisional && !startKnown: // it is at an earlier log start offset
		return here, Restart
	case here.Origin == group.Provisional:
		return atStart, Restart
	case here.Origin == group.Copied && here.Offset < report.Start: // the consumer's reset policy might skip the whole log
		return atStart, Restart
	}
	return here, Keep
}
