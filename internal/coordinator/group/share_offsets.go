package group

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// A share group's offsets are with the share coordinators. The group tracks which
// partitions have them, and changes them through one ShareWork at a time.

// ShareTopic is some partitions of a topic, sorted.
type ShareTopic struct {
	ID         wire.UUID
	Name       string
	Partitions []int32
}

// topicList is immutable. Its entries have at least one partition.
type topicList []ShareTopic

func (l topicList) of(id wire.UUID) []int32 {
	if i := slices.IndexFunc(l, func(t ShareTopic) bool { return t.ID == id }); i >= 0 {
		return l[i].Partitions
	}
	return nil
}

// with returns the list with other partitions for a topic.
func (l topicList) with(id wire.UUID, name string, partitions []int32) topicList {
	l = slices.DeleteFunc(slices.Clone(l), func(t ShareTopic) bool { return t.ID == id })
	if len(partitions) == 0 {
		return l
	}
	return append(l, ShareTopic{id, name, slices.Compact(slices.Sorted(slices.Values(partitions)))})
}

func holds(sorted []int32, p int32) bool {
	_, ok := slices.BinarySearch(sorted, p)
	return ok
}

// shareTopics is what a share group has stored with the share coordinators.
type shareTopics struct {
	// initializing are the partitions without offsets that a topic had when the group
	// first saw it. Only they follow the reset policy: a partition that is added later is
	// read from its beginning (KAFKA-20742).
	initializing topicList
	initialized  topicList // only these are assigned
	deleting     topicList
}

// discard moves the matching topics to deleting.
func (s shareTopics) discard(match func(ShareTopic) bool) (_ shareTopics, found bool) {
	for _, t := range slices.Concat(s.initializing, s.initialized) {
		if match(t) {
			found = true
			s.deleting = s.deleting.with(t.ID, t.Name, slices.Concat(s.deleting.of(t.ID), t.Partitions))
			s.initializing, s.initialized = s.initializing.with(t.ID, "", nil), s.initialized.with(t.ID, "", nil)
		}
	}
	return s, found
}

// notice records a topic that is new to the group.
func (s shareTopics) notice(id wire.UUID, name string, partitions int32) shareTopics {
	if s.initialized.of(id) != nil || s.initializing.of(id) != nil {
		return s
	}
	s, _ = s.discard(func(t ShareTopic) bool { return t.Name == name }) // it was created again
	all := make([]int32, partitions)
	for i := range all {
		all[i] = int32(i)
	}
	s.initializing = s.initializing.with(id, name, all)
	return s
}

// ShareWorkTimeout bounds the execution of a ShareWork.
const ShareWorkTimeout = 20 * time.Second

// ShareWork is a list of changes for the share coordinators. Its executor sets their
// codes and passes it to [Machine.ShareWorkDone].
type ShareWork struct {
	Group   string
	Epoch   int32 // the state epoch of the changes
	Changes []ShareChange

	administrative bool // no member may join meanwhile
	deleteGroup    bool
	expires        time.Time
}

// ShareChange initializes or deletes the offsets of a partition.
type ShareChange struct {
	ID        wire.UUID
	Name      string
	Partition int32
	Start     int64 // -1: by the reset policy
	Delete    bool
	Code      wire.Code
	Fence     int32 // the stored state epoch, if it is later than the work's
}

// ShareRejection is the response to an administrative request that cannot begin.
type ShareRejection struct {
	Code    wire.Code
	Message string
}

func (w *ShareWork) delete(topics topicList) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			w.Changes = append(w.Changes, ShareChange{ID: t.ID, Name: t.Name, Partition: p, Delete: true})
		}
	}
}

func (g *shareGroup) busy(now time.Time) bool { return g.work != nil && now.Before(g.work.expires) }

func (g *shareGroup) begin(w *ShareWork, now time.Time) {
	g.work, g.check, w.expires = w, nil, now.Add(ShareWorkTimeout*3/2)
	if g.waitingSince.IsZero() && slices.ContainsFunc(w.Changes, func(c ShareChange) bool { return !c.Delete }) && !w.administrative {
		g.waitingSince = now
	}
}

// planShareWork returns what a subscription needs done, if anything, and the group's
// topics from then on. It changes nothing.
func (m *Machine) planShareWork(g *shareGroup, names []string, now time.Time) (*ShareWork, shareTopics) {
	topics := g.topics
	if g.busy(now) {
		return nil, topics
	}
	w := &ShareWork{Group: g.id}
	for _, t := range m.shapes(names) {
		done := topics.initialized.of(t.id)
		if len(done) >= int(t.partitions) || topics.deleting.of(t.id) != nil {
			continue
		}
		topics = topics.notice(t.id, t.name, t.partitions)
		original := topics.initializing.of(t.id)
		for p := range t.partitions {
			change := ShareChange{ID: t.id, Name: t.name, Partition: p}
			if holds(original, p) {
				change.Start = -1
			}
			if !holds(done, p) {
				w.Changes = append(w.Changes, change)
			}
		}
	}
	if w.delete(topics.deleting); len(w.Changes) == 0 {
		return nil, topics
	}
	return w, topics
}

// ShareWorkDone records the changes that succeeded. Heartbeats repeat the others. If the work
// was to delete the group, the group goes only once all of its offsets are gone and it has no
// members. The response is a wire.Code.
func (m *Machine) ShareWorkDone(w *ShareWork, from coordinator.Caller, out *coordinator.Effects) {
	// The machine may have been reloaded since w began, or later work may have replaced w after
	// it expired. The results of w may then no longer describe the group's offsets.
	g := m.shares[w.Group]
	if g == nil || g.work != w {
		out.Reply(from, wire.CoordinatorNotAvailable)
		return
	}
	g.work = nil

	// Each round takes the adjacent changes of one kind to one topic.
	topics, failed, epoch := g.topics, wire.None, g.epoch
	for rest := w.Changes; len(rest) > 0; {
		t, done := rest[0], []int32(nil)
		for ; len(rest) > 0 && rest[0].ID == t.ID && rest[0].Delete == t.Delete; rest = rest[1:] {
			if rest[0].Code == wire.None {
				done = append(done, rest[0].Partition)
			} else {
				failed, epoch = rest[0].Code, max(epoch, rest[0].Fence)
			}
		}

		slices.Sort(done)
		without := func(l topicList) topicList {
			return l.with(t.ID, t.Name, slices.DeleteFunc(slices.Clone(l.of(t.ID)), func(p int32) bool { return holds(done, p) }))
		}
		if t.Delete {
			topics.deleting = without(topics.deleting)
		} else if topics.deleting.of(t.ID) == nil {
			// The condition keeps a topic that was discarded while the work ran from being assigned.
			topics.initializing = without(topics.initializing)
			topics.initialized = topics.initialized.with(t.ID, t.Name, slices.Concat(topics.initialized.of(t.ID), done))
		}
	}
	if failed == wire.None {
		g.waitingSince = time.Time{}
	}

	switch {
	case w.deleteGroup && failed == wire.None && len(g.members) == 0:
		out.Append(shareKey(shareTopicsKey, g.id, ""), nil)
		out.Append(shareKey(shareGroupKey, g.id, ""), nil)
		out.Reply(from, wire.None)
		return
	case !w.deleteGroup:
		failed = wire.None // the changes have their own codes
	case failed == wire.None:
		failed = wire.NonEmptyGroup
	}

	// A new epoch makes the next heartbeat assign the initialized partitions. It also exceeds
	// every state epoch that fenced a change, or the retry would be fenced again.
	g.putEpoch(epoch+1, out)
	g.putTopics(topics, out)
	out.Reply(from, failed)
}

// shareAccess says how administer gets an empty group.
type shareAccess int8

const (
	mustBeEmpty shareAccess = iota
	createIfMissing
	removeMembers
)

// administer begins work on an empty group. plan fills it in and returns the group's
// topics. The response is the *ShareWork, or a ShareRejection.
func (m *Machine) administer(id string, access shareAccess, from coordinator.Caller, now time.Time, out *coordinator.Effects,
	plan func(*ShareWork, shareTopics) shareTopics) {
	g, rejected := m.shareGroup(id, access == createIfMissing)
	switch {
	case rejected != nil:
	case len(g.members) > 0 && access != removeMembers:
		rejected = reject(wire.NonEmptyGroup, "The group is not empty.")
	case g.busy(now):
		rejected = reject(wire.CoordinatorLoadInProgress, "The group's offsets are being changed.")
	default:
		for _, member := range slices.Sorted(maps.Keys(g.members)) {
			m.removeShareMember(g, member, "a failover changes the group's offsets", out)
		}

		w := &ShareWork{Group: id, Epoch: g.epoch + 1, administrative: true}
		g.putEpoch(w.Epoch, out)
		if g.putTopics(plan(w, g.topics), out); !m.tooLarge(out) {
			m.shares[id] = g
			g.begin(w, now)
			out.Reply(from, w)
			return
		}
		out.Reset()
		rejected = reject(wire.UnknownServerError, "The group metadata exceeds max.message.bytes of __consumer_offsets.")
	}
	out.ReplyNow(from, ShareRejection{rejected.code, rejected.text})
}

// AlterShareOffsets begins to set start offsets, and creates the group if necessary. The
// changes are distinct, and those of a topic are adjacent.
func (m *Machine) AlterShareOffsets(id string, changes []ShareChange, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	m.administer(id, createIfMissing, from, now, out, m.planOffsets(changes))
}

// StartShareOffsets is AlterShareOffsets for a sender that may give a group its first offsets in a topic, but not move it.
func (m *Machine) StartShareOffsets(id string, changes []ShareChange, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	g := m.shares[id]
	if g != nil && slices.ContainsFunc(changes, func(c ShareChange) bool { return g.topics.initialized.of(c.ID) != nil }) {
		out.ReplyNow(from, ShareRejection{wire.GroupAuthorizationFailed, "The group has offsets in the topic, and changing them needs Read."})
		return
	}
	m.AlterShareOffsets(id, changes, from, now, out)
}

// ForceShareOffsets is AlterShareOffsets for an existing group, whose members it removes. Both happen in one
// step, or a member that still runs could join in between. Such a member joins again once the work is done.
func (m *Machine) ForceShareOffsets(id string, changes []ShareChange, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	m.administer(id, removeMembers, from, now, out, m.planOffsets(changes))
}

func (m *Machine) planOffsets(changes []ShareChange) func(*ShareWork, shareTopics) shareTopics {
	return func(w *ShareWork, topics shareTopics) shareTopics {
		w.Changes = changes
		for i, c := range changes {
			if i > 0 && changes[i-1].ID == c.ID {
				continue
			}
			topics.deleting = topics.deleting.with(c.ID, "", nil) // initialization replaces what is left
			_, partitions := m.c.Topic(c.Name)
			topics = topics.notice(c.ID, c.Name, partitions)
		}
		return topics
	}
}

// DeleteShareOffsets begins to delete the offsets of topics. The work has no changes for
// a topic that the group has no offsets of.
func (m *Machine) DeleteShareOffsets(id string, names map[string]bool, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	m.administer(id, mustBeEmpty, from, now, out, func(w *ShareWork, topics shareTopics) shareTopics {
		topics, _ = topics.discard(func(t ShareTopic) bool { return names[t.Name] })
		w.delete(topics.deleting)
		return topics
	})
}

// DeleteShareGroup begins to delete a group and its offsets.
func (m *Machine) DeleteShareGroup(id string, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	m.administer(id, mustBeEmpty, from, now, out, func(w *ShareWork, topics shareTopics) shareTopics {
		topics, _ = topics.discard(func(ShareTopic) bool { return true })
		w.deleteGroup = true
		w.delete(topics.deleting)
		return topics
	})
}

// HasShareGroup reports whether the id is that of a share group.
func (m *Machine) HasShareGroup(id string) bool { return m.shares[id] != nil }

// ShareTopics responds with the partitions that a group has a position in, a []ShareTopic.
// Those that have no state at their share coordinator are at offset 0 (invariant 7).
func (m *Machine) ShareTopics(id string, from coordinator.Caller, out *coordinator.Effects) {
	var topics []ShareTopic
	if g := m.shares[id]; g != nil {
		for _, t := range g.topics.initialized {
			t.Partitions = slices.Concat(t.Partitions, m.addedPartitions(g, t))
			slices.Sort(t.Partitions)
			topics = append(topics, t)
		}
	}
	out.Reply(from, topics)
}

// addedPartitions returns those that an initialized topic has gained since the last
// heartbeat of a member that subscribes to it.
func (m *Machine) addedPartitions(g *shareGroup, t ShareTopic) (added []int32) {
	id, count := m.c.Topic(t.Name)
	if id != t.ID || int(count) <= len(t.Partitions) {
		return nil
	}

	original := g.topics.initializing.of(t.ID)
	for p := range count {
		if !holds(t.Partitions, p) && !holds(original, p) {
			added = append(added, p)
		}
	}
	return added
}

// SharePartition is a partition of a share group.
type SharePartition struct {
	Group     string
	Topic     wire.UUID
	Partition int32
}

// AddedSharePartitions returns, in no order, the partitions that groups will read from
// offset 0 and that no share coordinator knows of yet.
func (m *Machine) AddedSharePartitions() (all []SharePartition) {
	for _, g := range m.shares {
		for _, t := range g.topics.initialized {
			for _, p := range m.addedPartitions(g, t) {
				all = append(all, SharePartition{g.id, t.ID, p})
			}
		}
	}
	return all
}

// ShareTopicsDeleted deletes the offsets of deleted topics. A group that is busy does so
// after a later heartbeat, or when it is deleted.
func (m *Machine) ShareTopicsDeleted(gone []wire.TopicPartition, now time.Time, out *coordinator.Effects) {
	names := map[string]bool{}
	for _, p := range gone {
		names[p.Topic] = true
	}
	for _, id := range m.shareIDs() {
		g := m.shares[id]
		topics, found := g.topics.discard(func(t ShareTopic) bool {
			_, exists := m.c.TopicName(t.ID)
			return names[t.Name] && !exists
		})
		if !found {
			continue
		}
		g.putEpoch(g.epoch+1, out)
		if g.putTopics(topics, out); !g.busy(now) {
			w := &ShareWork{Group: id, Epoch: g.epoch + 1}
			w.delete(topics.deleting)
			g.begin(w, now)
			out.Perform(w)
		}
	}
}
