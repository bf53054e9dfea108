package group

import (
	"iter"

	"barnabas/internal/coordinator"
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

// topic returns the id and the number of partitions of the topic that has a name, or zeros if those are unknown.
func (m *Machine) topic(name string) (wire.UUID, int32) {
	if m.c.Topic == nil {
		return wire.UUID{}, 0
	}
	return m.c.Topic(name)
}

// currentID returns the id of the topic that has a name, or zero if that is unknown.
func (m *Machine) currentID(topic string) wire.UUID {
	id, _ := m.topic(topic)
	return id
}

// validOffset returns a group's offset in a partition, unless it has none or a stale one.
func (g *group) validOffset(topic string, current wire.UUID, index int32) (offset, bool) {
	o, exists := g.offset(topic, index)
	if !exists || o.isStale(current) {
		return offset{}, false
	}
	return o, true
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

// reportStale logs that a group's offsets in a topic are hidden, since its consumers then reset
// their positions. It does so once for each topic id and load: monitoring tools fetch all the time.
func (g *group) reportStale(topic string, current wire.UUID, partitions []int32, out *coordinator.Effects) {
	if g == nil || g.reportedStale[current] {
		return
	}

	for _, index := range partitions {
		o, ok := g.offset(topic, index)
		if !ok || !o.isStale(current) {
			continue
		}

		if g.reportedStale == nil {
			g.reportedStale = map[wire.UUID]bool{}
		}
		g.reportedStale[current] = true
		out.Log("ignoring committed offsets, because their topic now has another id",
			"group", g.id, "topic", topic, "topic_id", current.String(), "committed_topic_id", o.topicID.String())
		return
	}
}
