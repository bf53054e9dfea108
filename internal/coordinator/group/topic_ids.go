package group

import (
	"iter"

	"barnabas/internal/protocol/wire"
)

// A coordinator deletes a topic's offsets when it hears of the topic's deletion. A partition without
// a loaded coordinator misses that, and its groups would skip the first records of the next topic
// of that name. An offset therefore records the id of its topic (invariant 9).

// isStale reports whether an offset belongs to an earlier topic, given the id that the name has now.
// A missing topic proves nothing, since a restore or a link may bring the offsets first.
//
// A stale offset is hidden, and stays in the log until it is overwritten or expires: the operator
// may yet undo the change of id, as after KAFKA-14190.
func (o *offset) isStale(current wire.UUID) bool {
	return !o.topicID.IsZero() && !current.IsZero() && o.topicID != current
}

// currentID returns the id of the topic that has a name, or zero if that is unknown.
func (m *Machine) currentID(topic string) wire.UUID {
	if m.c.Topic == nil {
		return wire.UUID{}
	}
	id, _ := m.c.Topic(topic)
	return id
}

// validOffsets yields a group's offsets in a topic by partition, without the stale ones.
func (g *group) validOffsets(topic string, current wire.UUID) iter.Seq2[int32, offset] {
	return func(yield func(int32, offset) bool) {
		for index, o := range g.offsets[topic] {
			if !o.isStale(current) && !yield(index, o) {
				return
			}
		}
	}
}
