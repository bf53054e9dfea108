package compare

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// A topic that follows again may begin later than its source. Copying it again would bring back records
// that were deleted on purpose, so the steps that leave both logs as they are come first.

const (
	keepLogsCode  = "keep-logs"
	moveGroupCode = "move-group"
)

// rank is the sort key that puts the steps for keeping both logs before all others.
func rank(s state.Step) int {
	switch s.Code {
	case keepLogsCode:
		return 0
	case moveGroupCode:
		return 1
	}
	return 2
}

func keepLogsStep(topic string, missing int64) state.Step {
	s := step(keepLogsCode, topic, fmt.Sprintf("The source has %d older offsets of %s. Either they were purged here, as by delete-records, "+
		"or retention deleted them here, as after a long outage. If no application needs them, keep both logs, "+
		"and skip any step that deletes %[2]s or copies it again.", missing, topic))
	s.NeedsSource = true
	return s
}

type groupTopic struct{ group, topic string }

// moveSteps returns the steps that take groups past the records that this cluster lacks. They act on the
// source, whose offsets a promotion checks. Only a failback has them: no group should skip records for a standby's sake.
func (c *comparison) moveSteps(lacking map[wire.TopicPartition]int64) map[groupTopic][]state.Step {
	if !c.Link.Failback || len(lacking) == 0 {
		return nil
	}

	moves := map[groupTopic]*groupMove{}
	for key, o := range c.Source.Offsets {
		starts := c.Source.Starts[key.TopicPartition]
		if _, lacks := lacking[key.TopicPartition]; !lacks || o.Offset >= starts.Here {
			continue
		}
		id := groupTopic{key.Group, key.Topic}
		if moves[id] == nil {
			moves[id] = &groupMove{groupTopic: id, share: o.Share, to: map[int32]int64{}}
		}
		moves[id].to[key.Partition] = starts.Here
		moves[id].skipped += max(starts.Here-max(o.Offset, starts.Source), 0)
	}

	steps := map[groupTopic][]state.Step{}
	for id, move := range moves {
		steps[id] = []state.Step{move.step(c.Link.Source)}
	}
	return steps
}

// groupMove takes a group to this cluster's log start offsets in one topic.
type groupMove struct {
	groupTopic
	share   bool
	to      map[int32]int64 // by partition
	skipped int64
}

// step returns the command that resets the group's offsets at the source. --to-offset takes one offset, so
// targets that differ by partition are passed as CSV on standard input.
func (m *groupMove) step(source string) state.Step {
	tool := "consumer-groups"
	if m.share {
		tool = "share-groups"
	}
	text := fmt.Sprintf("If you keep both logs, stop the members of group %s, and move it as an administrator of the source. "+
		"It skips %d unread offsets of %s:", m.group, m.skipped, m.topic)
	s := step(moveGroupCode, m.topic, text, tool, "--reset-offsets", "--group="+m.group, "--execute")
	s.NeedsSource = true

	partitions := slices.Sorted(maps.Keys(m.to))
	first := m.to[partitions[0]]
	var numbers, rows []string
	for _, index := range partitions {
		numbers = append(numbers, fmt.Sprint(index))
		rows = append(rows, fmt.Sprintf("%s,%d,%d", m.topic, index, m.to[index]))
	}
	if slices.ContainsFunc(partitions, func(index int32) bool { return m.to[index] != first }) {
		s.Command = append(s.Command, "--from-file", "/dev/stdin")
		s.Input = rows
	} else {
		s.Command = append(s.Command, "--topic", m.topic+":"+strings.Join(numbers, ","), "--to-offset", fmt.Sprint(first))
	}

	s.Command = append(s.Command, "--bootstrap-server", source)
	s.Offline = true // the tool must not add its connection to this cluster
	return s
}
