package group

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// The keys of a share group, as in Kafka 4.4; all values are flexible and of version 0:
//
//	10 group string | member string    rack string? | client id string | host string | topics []string
//	11 group string                    epoch int32 | metadata hash int64
//	14 group string | member string    epoch int32 | previous epoch int32 | state int8 | []{id uuid | []int32}
//	15 group string                    initializing, initialized []{id uuid | name string | []int32} |
//	                                   deleting []{id uuid | name string | tag 0x626e62: []int32}
//
// The target assignment (12 and 13) is not stored, and the hash is 0. The tagged field is
// ours: Kafka cannot delete the offsets of a topic that is gone.
const (
	shareMemberKey  = 10
	shareGroupKey   = 11
	shareCurrentKey = 14
	shareTopicsKey  = 15
)

func isShareKey(version int16) bool {
	return version == shareGroupKey || version == shareTopicsKey || ofShareMember(version)
}

func ofShareMember(version int16) bool {
	return version == shareMemberKey || version == shareCurrentKey
}

func shareKey(version int16, group, member string) []byte {
	var w wire.Writer
	w.Int16(version)
	if w.String(false, group); ofShareMember(version) {
		w.String(false, member)
	}
	return w.B
}

func (m *Machine) shareIDs() []string { return slices.Sorted(maps.Keys(m.shares)) }

func (g *shareGroup) putEpoch(epoch int32, out *coordinator.Effects) {
	var w wire.Writer
	w.Int16(0)
	w.Int32(epoch)
	w.Int64(0)
	w.Tags(true)
	out.Append(shareKey(shareGroupKey, g.id, ""), w.B)
}

func shareMemberValue(m *shareMember) []byte {
	var w wire.Writer
	w.Int16(0)
	w.NullableString(true, m.rack)
	w.String(true, m.clientID)
	w.String(true, m.host)
	w.Length(true, len(m.topics))
	for _, t := range m.topics {
		w.String(true, t)
	}
	w.Tags(true)
	return w.B
}

func currentShareValue(m *shareMember) []byte {
	var w wire.Writer
	w.Int16(0)
	w.Int32(m.epoch)
	w.Int32(m.previous)
	w.Int8(int8(reconciled))
	writeAssignment(&w, m.partitions, nil)
	w.Tags(true)
	return w.B
}

func (g *shareGroup) putTopics(s shareTopics, out *coordinator.Effects) {
	var w wire.Writer
	w.Int16(0)
	for i, list := range []topicList{s.initializing, s.initialized, s.deleting} {
		w.Length(true, len(list))
		for _, t := range list {
			var partitions wire.Writer
			partitions.Length(true, len(t.Partitions))
			for _, p := range t.Partitions {
				partitions.Int32(p)
			}
			w.UUID(t.ID)
			if w.String(true, t.Name); i < 2 {
				partitions.Tags(true)
			} else {
				w.Uvarint(1)
				w.Uvarint(wire.ExtensionTag)
				w.Uvarint(uint32(len(partitions.B)))
			}
			w.B = append(w.B, partitions.B...)
		}
	}
	w.Tags(true)
	out.Append(shareKey(shareTopicsKey, g.id, ""), w.B)
}

func readTopicList(r *wire.Reader, tagged bool) (list topicList) {
	for n := r.Array(true, 18); n > 0 && r.Err() == nil; n-- {
		t := ShareTopic{ID: r.UUID(), Name: string(r.String(true))}
		read := func(r *wire.Reader) {
			for range r.Array(true, 4) {
				t.Partitions = append(t.Partitions, r.Int32())
			}
		}
		if !tagged {
			read(r)
		}
		readTags(r, func(tag uint32, field *wire.Reader) {
			if tag == wire.ExtensionTag {
				read(field)
			}
		})
		if slices.Sort(t.Partitions); len(t.Partitions) > 0 {
			list = append(list, t)
		}
	}
	return list
}

// replayShare applies a record of a share group. After compaction, a group's records may
// come in any order.
func (m *Machine) replayShare(k key, e coordinator.Entry) error {
	g := m.shares[k.group]
	if e.Value == nil {
		switch {
		case g == nil:
		case k.version == shareGroupKey:
			// A new group of this id continues from this epoch, so that the share coordinators
			// fence delayed requests for the deleted one.
			m.deletedShareEpoch = max(m.deletedShareEpoch, g.epoch)
			delete(m.shares, k.group)
		case k.version == shareMemberKey:
			delete(g.members, k.member)
		case k.version == shareTopicsKey:
			g.topics = shareTopics{}
		}
		return nil
	}

	if g == nil {
		g = &shareGroup{id: k.group, members: map[string]*shareMember{}}
	}
	r := wire.NewStoredReader(e.Value)
	if v := r.Int16(); v != 0 {
		return fmt.Errorf("%w: value version %d of a key of version %d", errForeign, v, k.version)
	}

	// The value is read into copies, so that a truncated record changes nothing. A member's fields
	// come from two records, and each must keep those of the other.
	epoch, topics, member := g.epoch, g.topics, shareMember{}
	if known := g.members[k.member]; known != nil {
		member = *known
	}
	switch k.version {
	case shareGroupKey:
		epoch = r.Int32()
	case shareTopicsKey:
		topics = shareTopics{readTopicList(&r, false), readTopicList(&r, false), readTopicList(&r, true)}
	case shareMemberKey:
		member.rack, member.clientID, member.host, member.topics = optional(r.NullableString(true)), string(r.String(true)), string(r.String(true)), nil
		for n := r.Array(true, 1); n > 0 && r.Err() == nil; n-- {
			member.topics = append(member.topics, string(r.String(true)))
		}
	case shareCurrentKey:
		member.epoch, member.previous = r.Int32(), r.Int32()
		r.Int8()
		member.partitions = readAssignment(&r, nil)
	}
	if r.Err() != nil {
		return fmt.Errorf("%w: truncated value", errForeign)
	}

	m.shares[k.group], g.epoch, g.topics = g, epoch, topics
	if ofShareMember(k.version) {
		g.members[k.member] = &member
	}
	return nil
}
