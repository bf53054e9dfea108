package group

import (
	"maps"
	"slices"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const streamsType = "streams"

// streamsGroup is what a streams group (KIP-1071) has beyond the members, epochs and targets of
// its consumerGroup.
type streamsGroup struct {
	id       string
	topology *topology // nil only while the group is created or loaded
	basis    basis
	names    taskNames
	// holders are the members of a process that hold a task in any role, or have yet to revoke it.
	holders map[processTask][]string
	// endpointSum is the sum of the members' endpointHash.
	endpointSum uint32
	firstJoin   int64 // ms; when the group last ceased to be empty

	// The rest lives only in memory.
	shutdownBy string // the member that asked all to shut down, until the group is empty
	reports    taskReports
	layout     *layout // for the topics as they were last seen; nil before that
	endpoints  endpointList
}

// basis is what the tasks of a group epoch depend on, apart from the members.
type basis struct {
	topicsHash int64
	validated  int32      // the epoch of the topology if its topics are as it needs them, or else -1
	configs    []keyValue // of the assignor
}

type keyValue struct{ key, value string }

// process describes the instance of an application that a member is a thread of.
type process struct {
	id            string
	topologyEpoch int32
	endpoint      *kmsg.Endpoint // for interactive queries, or nil
	tags          []keyValue     // sorted
}

// processTask is a task in a process. The task has the active role, which here stands for any.
type processTask struct {
	process string
	task    owned
}

func newStreamsGroup(id string) *consumerGroup {
	c := createConsumerGroup()
	c.assigned = initialEpoch // members get this epoch while the first assignment is delayed
	c.streams = &streamsGroup{id: id, basis: basis{validated: -1}, holders: map[processTask][]string{}}
	return c
}

// isStreams reports whether g, which may be nil, is a streams group.
func (g *group) isStreams() bool { return g != nil && g.consumer != nil && g.consumer.streams != nil }

func (s *streamsGroup) isReady() bool {
	return s.topology != nil && s.topology.Epoch == s.basis.validated
}

// reads reports whether a topic is an input of the topology.
func (s *streamsGroup) reads(topic string) bool {
	return s.topology != nil && len(s.topology.readers[topic]) > 0
}

// activeTasksOf takes the place of Config.Topic when a commit is checked: a member may commit a
// partition as long as it has the task that reads it.
func (s *streamsGroup) activeTasksOf(topic string) (wire.UUID, int32) {
	if !s.reads(topic) {
		return wire.UUID{}, 0
	}
	return s.names.key(activeRole, s.topology.readers[topic][0].SubtopologyID), 0
}

func (s *streamsGroup) link(m *consumerMember) {
	s.endpointSum += s.endpointHash(m)
	eachHeld(m, func(held processTask) { s.holders[held] = append(s.holders[held], m.id) })
}

func (s *streamsGroup) unlink(m *consumerMember) {
	s.endpointSum -= s.endpointHash(m)
	eachHeld(m, func(held processTask) {
		s.holders[held] = slices.DeleteFunc(s.holders[held], func(id string) bool { return id == m.id })
		if len(s.holders[held]) == 0 {
			delete(s.holders, held)
		}
	})
}

func eachHeld(m *consumerMember, f func(processTask)) {
	for _, tasks := range []assignment{m.partitions, m.revoking} {
		tasks.each(func(task owned) { f(processTask{m.process.id, inRole(task, activeRole)}) })
	}
}

// isInProcess reports whether another member of m's process holds a task. The two would share its
// state directory.
func (s *streamsGroup) isInProcess(task owned, m *consumerMember, replaces string) bool {
	holders := s.holders[processTask{m.process.id, inRole(task, activeRole)}]
	return slices.ContainsFunc(holders, func(id string) bool { return id != m.id && id != replaces })
}

// replayStreams applies a record of a streams group. Compaction keeps only the last record of
// each key, so any of them may come first, and so may the group's offsets.
func (m *Machine) replayStreams(k key, e coordinator.Entry) error {
	// This record replaces the superseded one of its key. If the key stayed listed,
	// dropSuperseded would delete the new record after the load.
	delete(m.superseded, string(e.Key))

	g := m.groups[k.group]
	if e.Value == nil {
		if g.isStreams() {
			m.replayStreamsTombstone(g, k)
		}
		return nil
	}

	// Decoding needs a streams group, which numbers the subtopologies. A new one is installed
	// only afterwards, so that a malformed record does not replace the group that has the id.
	var c *consumerGroup
	if g.isStreams() {
		c = g.consumer
	} else {
		c = newStreamsGroup(k.group)
	}
	s := c.streams
	v, err := s.decode(k.version, e.Value)
	if err != nil {
		return err
	}

	// The streams group takes over the id, and the offsets that were replayed under it.
	if !g.isStreams() {
		if g != nil {
			m.forget(g)
		}
		if m.groups[k.group] == nil {
			m.groups[k.group] = newGroup(k.group, -1)
		}
		m.groups[k.group].consumer = c
	}

	switch {
	case k.version == topologyKey:
		// layoutOf reuses a layout while the topics stay the same, so the old topology's must go.
		s.topology = v.topology
		s.layout = nil
		return nil
	case k.version == streamsGroupKey:
		s.basis = v.basis
		m.groups[k.group].epochBegan = e.Time
	case k.version == streamsMemberKey && len(c.members) == 0:
		s.firstJoin = e.Time
	}

	// The rest of the record means the same as in a consumer group.
	k.version = consumerKeyOf[k.version]
	c.apply(k, &v.consumerValue)
	return nil
}

func (m *Machine) replayStreamsTombstone(g *group, k key) {
	c := g.consumer
	switch k.version {
	case topologyKey:
		c.streams.topology = nil
		c.streams.layout = nil
	case streamsTargetEpochKey:
		c.assigned = initialEpoch
		c.assignedAt = 0
	default:
		if k.version == streamsMemberKey {
			c.streams.reports.remove(k.member)
		}
		k.version = consumerKeyOf[k.version]
		m.replayConsumerTombstone(g, k)
	}
	if len(c.members) == 0 {
		c.streams.shutdownBy = ""
	}
}

// supersedeStreams removes a streams group when the log goes on with another kind of group under
// its id. Release 0.4.0 wrote such logs: it skipped the records of streams groups, and so left
// them without tombstones.
func (m *Machine) supersedeStreams(id string) {
	g := m.groups[id]
	if !g.isStreams() {
		return
	}
	if m.superseded == nil {
		m.superseded = map[string]struct{}{}
	}
	for _, key := range g.consumer.streamsKeys() {
		m.superseded[string(key)] = struct{}{}
	}
	m.forget(g)
}

// dropSuperseded writes those tombstones. Without them the group's old members would come back
// once compaction has removed the record that superseded them.
func (m *Machine) dropSuperseded(out *coordinator.Effects) {
	for _, key := range slices.Sorted(maps.Keys(m.superseded)) {
		out.Append([]byte(key), nil)
	}
	m.superseded = nil
}

// fenceStreams stores the removal of members.
func (m *Machine) fenceStreams(g *group, gone []*consumerMember, reason string, out *coordinator.Effects) {
	c := g.consumer
	s := c.streams
	for _, member := range gone {
		s.dropMember(member.id, out)
	}
	gone[0].cause(reason).logRebalance(out, g, c.epoch+1)
	s.putEpoch(c.epoch+1, s.basis, out)
	m.streamsRebalances++
	if len(gone) == len(c.members) {
		s.putTargetEpoch(c.epoch+1, 0, out) // no heartbeat will come to compute the empty target
	}
}
