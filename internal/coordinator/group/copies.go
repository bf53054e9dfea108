package group

import (
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// Origin says who committed an offset. A link to another cluster records it, so that it can tell
// its own commits from those of consumers. The values are stored.
type Origin int8

// The origins.
const (
	Own         Origin = iota // a client of this cluster, or a release that did not record origins
	Copied                    // a link, from its source
	Provisional               // a link, with the log start offset, while the source's offset is not safe to use
	Replaceable               // a client of this cluster, before the topic followed its source again
)

// fromLink reports whether a link has committed the offset.
func (o Origin) fromLink() bool { return o == Copied || o == Provisional }

// StoredOffset is a group's offset in a partition.
type StoredOffset struct {
	wire.TopicPartition
	Offset      int64
	LeaderEpoch int32
	Metadata    string
	Origin      Origin
	// Aging means that a link committed it over half of the retention ago. The link then commits it again,
	// since the group may be active at the source, and must find its offset here after a failover.
	Aging bool `json:",omitempty"`
}

// An OffsetEditor returns the offsets to store, given those that a group has. A negative one is
// deleted. It runs in the coordinator, so no commit comes between, and it must not block.
type OffsetEditor func(committed map[wire.TopicPartition]StoredOffset, hasMembers bool) []StoredOffset

// EditOffsets changes the offsets of a consumer group, even one with members. The response is a wire.Code.
// It records no topic ids, because a link or a restore may create the topic afterwards, or again.
// edit runs within this event, so no commit can come between the offsets that it sees and those it stores.
func (m *Machine) EditOffsets(id string, edit OffsetEditor, from coordinator.Caller, now time.Time,
	out *coordinator.Effects) {
	if len(id) > wire.MaxString { // it comes from JSON, and must fit into a record's key
		out.ReplyNow(from, wire.InvalidGroupID)
		return
	}
	if m.HasShareGroup(id) {
		out.ReplyNow(from, wire.GroupIDNotFound)
		return
	}

	// The editor does not see the offsets of an earlier topic of the same name (invariant 9).
	g := m.groups[id]
	committed := map[wire.TopicPartition]StoredOffset{}
	if g != nil {
		for topic := range g.offsets {
			for index, o := range g.validOffsets(topic, m.currentID(topic)) {
				tp := wire.TopicPartition{Topic: topic, Partition: index}

				// A link commits an aging offset again. That commit would supersede the offset
				// of an open transaction, so such a partition does not count as aging.
				old := now.UnixMilli()-o.commitTime > m.c.Retention.Milliseconds()/2
				aging := old && o.origin.fromLink() && !g.hasTxnOffset(topic, index)
				committed[tp] = StoredOffset{tp, o.offset, o.leaderEpoch, o.metadata, o.origin, aging}
			}
		}
	}

	changes := edit(committed, g != nil && g.hasMembers())

	// An offset whose metadata is too large is skipped and reported, and the other changes still apply.
	tooLarge := func(c StoredOffset) bool { return m.isMetadataTooLarge(c.Metadata) }
	code := wire.None
	if slices.ContainsFunc(changes, tooLarge) {
		code = wire.OffsetMetadataTooLarge
	}

	deleted := 0
	for _, c := range slices.DeleteFunc(changes, tooLarge) {
		key := offsetKey(id, c.Topic, c.Partition)
		if c.Offset >= 0 {
			m.groupOrNew(id, now)
			out.Append(key, offsetValue(&offset{offset: c.Offset, leaderEpoch: c.LeaderEpoch, metadata: c.Metadata,
				commitTime: now.UnixMilli(), expireTime: -1, origin: c.Origin}))
		} else if _, exists := committed[c.TopicPartition]; exists {
			out.Append(key, nil)
			deleted++
		}
	}

	// removeIfUnused cannot see the offsets that this edit stores, since they are not replayed
	// yet. It would delete a group that is about to have some, so it runs only after pure deletions.
	if deleted > 0 && deleted == len(out.Records) {
		m.removeIfUnused(g, deleted, out)
	}
	out.Reply(from, code)
}
