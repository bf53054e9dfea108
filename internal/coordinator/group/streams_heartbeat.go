package group

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// StreamsResult is the outcome of a StreamsGroupHeartbeat request.
type StreamsResult struct {
	Response *kmsg.StreamsGroupHeartbeatResponse
	// Missing are the internal topics to create on behalf of the sender. It must not be changed.
	Missing []kmsg.TopicInfo
}

// ExplainMissing adds to the response why some of the missing topics were not created.
func (r *StreamsResult) ExplainMissing(text string) {
	for i := range r.Response.Status {
		if status := &r.Response.Status[i]; status.StatusCode == missingInternalTopics {
			status.StatusDetail += "; " + text
		}
	}
}

// StreamsHeartbeatError is the response to a StreamsGroupHeartbeat request that failed.
func StreamsHeartbeatError(code wire.Code, text string) *kmsg.StreamsGroupHeartbeatResponse {
	r := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	r.ErrorCode = int16(code)
	r.Status = []streamsStatus{}
	if text != "" {
		r.ErrorMessage = &text
	}
	return r
}

func newStreamsResponse(member *consumerMember, settings *config.StreamsGroup) *kmsg.StreamsGroupHeartbeatResponse {
	r := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	r.MemberID = member.id
	r.MemberEpoch = member.epoch
	r.HeartbeatIntervalMillis = int32(settings.Heartbeat.Milliseconds())
	r.TaskOffsetIntervalMillis = int32(settings.TaskOffsetInterval.Milliseconds())
	r.AcceptableRecoveryLag = settings.AcceptableRecoveryLag
	r.Status = []streamsStatus{} // null would leave the member with its earlier statuses
	return r
}

// StreamsHeartbeat handles a StreamsGroupHeartbeat request (GroupMetadataManager.streamsGroupHeartbeat),
// and takes ownership of it. The response is a *StreamsResult.
func (m *Machine) StreamsHeartbeat(r *kmsg.StreamsGroupHeartbeatRequest, clientID, host string, from coordinator.Caller,
	now time.Time, out *coordinator.Effects) {
	var result *StreamsResult
	rejected := checkStreamsHeartbeat(r)
	switch {
	case rejected != nil:
	case r.MemberEpoch < 0:
		result, rejected = m.streamsLeave(r, now, out)
	default:
		result, rejected = m.streamsHeartbeat(r, &heartbeat{
			group: r.Group, member: r.MemberID, epoch: r.MemberEpoch, instance: r.InstanceID, rack: r.RackID,
			rebalanceTimeout: r.RebalanceTimeoutMillis, listed: r.ActiveTasks != nil, create: r.MemberEpoch == joinEpoch,
			clientID: clientID, host: host, now: now, out: out,
		})
	}
	if rejected != nil {
		out.Reset() // nothing has changed yet
		out.ReplyNow(from, &StreamsResult{Response: StreamsHeartbeatError(rejected.code, rejected.text)})
		return
	}
	response := result.Response
	unchanged := response.MemberEpoch == r.MemberEpoch && response.ActiveTasks == nil && response.PartitionsByUserEndpoint == nil
	if len(out.Records) == 0 && unchanged && len(result.Missing) == 0 {
		out.ReplyNow(from, result) // it reveals nothing uncommitted
		return
	}
	out.Reply(from, result)
}

// checkStreamsHeartbeat validates a request without regard to the group
// (throwIfStreamsGroupHeartbeatRequestIsInvalid).
func checkStreamsHeartbeat(r *kmsg.StreamsGroupHeartbeatRequest) *rejection {
	invalid := func(format string, args ...any) *rejection { return reject(wire.InvalidRequest, format, args...) }
	isBlank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	isEmpty := func(tasks []kmsg.TaskIDs) bool { return tasks != nil && len(tasks) == 0 }
	joins := r.MemberEpoch == joinEpoch
	listed := r.ActiveTasks != nil

	switch {
	case isBlank(&r.MemberID):
		return invalid("MemberId can't be empty.")
	case isBlank(&r.Group):
		return invalid("GroupId can't be empty.")
	case isBlank(r.InstanceID):
		return invalid("InstanceId can't be empty.")
	case isBlank(r.RackID):
		return invalid("RackId can't be empty.")

	// A member that joins owns no tasks, and brings what later heartbeats omit.
	case joins && r.RebalanceTimeoutMillis == -1:
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	case joins && !isEmpty(r.ActiveTasks):
		return invalid("ActiveTasks must be empty when (re-)joining.")
	case joins && !isEmpty(r.StandbyTasks):
		return invalid("StandbyTasks must be empty when (re-)joining.")
	case joins && !isEmpty(r.WarmupTasks):
		return invalid("WarmupTasks must be empty when (re-)joining.")
	case joins && r.Topology == nil:
		return invalid("Topology must be non-null when (re-)joining.")

	case r.MemberEpoch == staticLeaveEpoch && r.InstanceID == nil:
		return invalid("InstanceId can't be null.")
	case r.MemberEpoch < staticLeaveEpoch:
		return invalid("MemberEpoch is %d, but must be greater than or equal to -2.", r.MemberEpoch)
	case listed != (r.StandbyTasks != nil), listed != (r.WarmupTasks != nil):
		// The three lists are read as one assignment, so an omitted list would count as revoked.
		return invalid("If one task-type is non-null, all must be non-null.")
	case !joins && r.Topology != nil:
		return invalid("Topology can only be provided when (re-)joining.")
	}
	return nil
}

func notStreamsGroup(id string) *rejection {
	return reject(wire.GroupIDNotFound, "Group %s is not a streams group.", id)
}

// findStreams returns an existing streams group.
func (m *Machine) findStreams(id string) (*group, *rejection) {
	switch g := m.groups[id]; {
	case g.isStreams():
		return g, nil
	case g != nil, m.HasShareGroup(id):
		return nil, notStreamsGroup(id)
	}
	return nil, reject(wire.GroupIDNotFound, "Group %s not found.", id)
}

// streamsFor returns the streams group of a heartbeat. A joining member creates it, also in the
// place of an empty classic group, whose offsets it keeps.
func (m *Machine) streamsFor(h *heartbeat) (*group, *consumerGroup, *rejection) {
	switch g := m.groups[h.group]; {
	case g.isStreams():
		return g, g.consumer, nil
	case m.HasShareGroup(h.group):
	case g == nil && h.create:
		return newGroup(h.group, h.now.UnixMilli()), newStreamsGroup(h.group), nil
	case g == nil:
		return nil, nil, reject(wire.GroupIDNotFound, "Streams group %s not found.", h.group)
	case h.create && g.consumer == nil && !g.hasMembers():
		g.dropClassic(h.out)
		return g, newStreamsGroup(h.group), nil
	}
	return nil, nil, notStreamsGroup(h.group)
}

func (m *Machine) streamsLeave(r *kmsg.StreamsGroupHeartbeatRequest, now time.Time, out *coordinator.Effects) (*StreamsResult, *rejection) {
	g, rejected := m.findStreams(r.Group)
	if rejected == nil {
		rejected = m.memberLeaves(g, r.MemberID, r.InstanceID, r.MemberEpoch, now, out)
	}
	if rejected != nil {
		return nil, rejected
	}
	g.consumer.streams.noteShutdown(r)
	response := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	response.MemberID = r.MemberID
	response.MemberEpoch = r.MemberEpoch
	response.Status = []streamsStatus{}
	return &StreamsResult{Response: response}, nil
}

func (s *streamsGroup) noteShutdown(r *kmsg.StreamsGroupHeartbeatRequest) {
	if r.ShutdownApplication {
		s.shutdownBy = cmp.Or(s.shutdownBy, r.MemberID)
	}
}

// streamsBeat is the heartbeat of a member that joins or stays, while it is handled.
type streamsBeat struct {
	*heartbeat
	request  *kmsg.StreamsGroupHeartbeatRequest
	g        *group
	c        *consumerGroup
	settings *config.StreamsGroup
	topology *topology
	layout   *layout
}

func (m *Machine) streamsHeartbeat(r *kmsg.StreamsGroupHeartbeatRequest, h *heartbeat) (*StreamsResult, *rejection) {
	g, c, rejected := m.streamsFor(h)
	if rejected != nil {
		return nil, rejected
	}
	s := c.streams
	listed := s.names.ownedTasks(r)
	h.has = listed
	if known := c.members[h.member]; known != nil {
		h.has = known.withPromotions(listed)
	}
	before, after, rejected := m.consumerMember(g, c, h)
	if rejected != nil {
		return nil, rejected
	}
	b := &streamsBeat{heartbeat: h, request: r, g: g, c: c, settings: &m.c.Group(g.id).Streams}
	b.updateMember(before, after)
	if rejected := m.resolveTopology(b); rejected != nil {
		return nil, rejected
	}
	epoch := b.updateEpoch(before, after)
	target, targetEpoch, delayed := b.updateTarget(after, epoch)
	after = c.advance(g, after, targetEpoch, target, h)
	if m.tooLarge(h.out) {
		return nil, reject(wire.UnknownServerError, "The group metadata exceeds max.message.bytes of __consumer_offsets.")
	}

	// The request has succeeded, so what lives only in memory may change.
	s.noteShutdown(r)
	s.reports.update(r, b.topology)
	m.streamsRebalances += int64(epoch - c.epoch)
	h.out.Set(consumerSessionOf(g.id, after.id), h.now.Add(b.settings.Session))

	response := newStreamsResponse(after, b.settings)
	response.Status = b.statuses(after, delayed)
	// After a lost response, a member is an epoch behind or lists other tasks than it should have.
	missedResponse := h.epoch != before.epoch || h.listed && !listed.equal(after.partitions)
	if h.create || missedResponse || !after.partitions.equal(before.partitions) {
		response.ActiveTasks = s.names.list(after.partitions, activeRole)
		response.StandbyTasks = s.names.list(after.partitions, standbyRole)
		response.WarmupTasks = s.names.list(after.partitions, warmupRole)
	}
	b.addEndpoints(response, after)
	return &StreamsResult{Response: response, Missing: b.layout.missing}, nil
}

// updateMember applies the request's description of its process to after, and stores what changed.
func (b *streamsBeat) updateMember(before, after *consumerMember) {
	r := b.request
	p := &after.process
	if r.Topology != nil {
		p.topologyEpoch = r.Topology.Epoch
	}
	if r.ProcessID != nil {
		p.id = *r.ProcessID
	}
	if r.UserEndpoint != nil {
		p.endpoint = &kmsg.Endpoint{Host: r.UserEndpoint.Host, Port: r.UserEndpoint.Port}
	} else if b.create {
		p.endpoint = nil
	}
	if r.ClientTags != nil {
		p.tags = nil
		for _, tag := range r.ClientTags {
			p.tags = append(p.tags, keyValue{tag.Key, tag.Value})
		}
		sortByKey(p.tags)
	}

	s := b.c.streams
	if b.isNew() || !bytes.Equal(streamsMemberValue(before), streamsMemberValue(after)) {
		s.putMember(after, b.out)
	}

	if b.create && p.id != before.process.id {
		// It returns in another process and owns nothing yet, so it need not revoke what that process holds.
		after.partitions = after.partitions.where(func(task owned) bool { return !s.isInProcess(task, after, b.replaces) })
		after.revoking = nil
		after.state = unreleased
		if !b.isNew() {
			s.putCurrent(after, b.out)
		}
	}
}

func (b *streamsBeat) isNew() bool { return b.replaces == "" && b.c.members[b.member] == nil }

func sortByKey(pairs []keyValue) {
	slices.SortStableFunc(pairs, func(a, b keyValue) int { return cmp.Compare(a.key, b.key) })
}

// resolveTopology sets the group's topology, which its first member brings, and the layout.
func (m *Machine) resolveTopology(b *streamsBeat) *rejection {
	s := b.c.streams
	b.topology = s.topology
	if sent := b.request.Topology; sent != nil {
		if size := len(topologyValue(sent)); size > m.c.MaxRecord() {
			return invalidTopology("The topology takes %d bytes, which exceeds max.message.bytes of __consumer_offsets.", size)
		}
		t := newTopology(*sent)
		if rejected := t.check(); rejected != nil {
			return rejected
		}

		switch {
		case s.topology == nil:
			b.topology = t
			s.putTopology(t, b.out)
		case t.Epoch < s.topology.Epoch: // the member gets a status
		case !bytes.Equal(t.value(), s.topology.value()):
			return reject(wire.InvalidRequest, "Topology updates are not supported yet.")
		}
	}

	if b.topology == nil {
		return reject(wire.FencedMemberEpoch, "The group has no topology. The member must abandon all its tasks and rejoin.")
	}

	b.layout = m.layoutOf(b.topology, s.layout)
	if b.topology == s.topology {
		s.layout = b.layout
	}
	if b.layout.isReady() {
		return b.layout.checkTasks(b.request)
	}
	return b.layout.rejected
}

// updateEpoch begins a group epoch if anything has changed that the target depends on.
func (b *streamsBeat) updateEpoch(before, after *consumerMember) int32 {
	next := basis{topicsHash: b.layout.topicsHash, validated: -1}
	if b.layout.isReady() {
		next.validated = b.topology.Epoch
	}
	next.configs = []keyValue{{"num.standby.replicas", strconv.Itoa(b.settings.Standbys)}}
	if len(b.settings.RackAwareTags) > 0 {
		next.configs = append(next.configs, keyValue{"rack.aware.assignment.tags", strings.Join(b.settings.RackAwareTags, ",")})
	}

	s := b.c.streams
	sameProcess := before.process.id == after.process.id &&
		before.process.topologyEpoch == after.process.topologyEpoch &&
		slices.Equal(before.process.tags, after.process.tags)
	sameRack := after.rack == nil || before.rack != nil && *before.rack == *after.rack
	var why cause
	switch {
	case b.isNew():
		why = after.cause(reasonJoined)
	case !sameProcess || !sameRack:
		why = after.cause(reasonMetadata)
	case next.topicsHash != s.basis.topicsHash || next.validated != s.basis.validated:
		why = cause{reason: reasonTopics}
	case !slices.Equal(next.configs, s.basis.configs):
		why = cause{reason: reasonConfig}
	default:
		return b.c.epoch
	}

	why.logRebalance(b.out, b.g, b.c.epoch+1)
	if status := b.layout.status; status != nil {
		cause{reason: status.StatusDetail}.log(b.out, "streams group is not ready", b.g)
	}
	s.putEpoch(b.c.epoch+1, next, b.out)
	return b.c.epoch + 1
}

// updateTarget returns the sender's target and its epoch. It computes the target for the group
// epoch, unless that must wait; delayed then names the setting.
func (b *streamsBeat) updateTarget(sender *consumerMember, epoch int32) (target assignment, targetEpoch int32, delayed string) {
	c := b.c
	firstJoin := c.streams.firstJoin
	if len(c.members) == 0 {
		firstJoin = b.now.UnixMilli()
	}
	switch {
	case epoch <= c.assigned:
	case isWithin(b.settings.InitialDelay, firstJoin, b.now):
		delayed = "initial rebalance delay"
	case isWithin(b.settings.AssignmentInterval, c.assignedAt, b.now):
		delayed = "assignment interval"
	default:
		return b.retarget(sender, epoch), epoch, ""
	}
	return c.target[cmp.Or(b.replaces, sender.id)], c.assigned, delayed
}

// members returns the group's members in the order of their ids, as they are after this heartbeat.
func (b *streamsBeat) members(sender *consumerMember) []*consumerMember {
	members := make([]*consumerMember, 0, len(b.c.order)+1)
	for _, id := range b.c.order {
		if id != sender.id && id != b.replaces {
			members = append(members, b.c.members[id])
		}
	}
	at, _ := slices.BinarySearchFunc(members, sender.id, func(m *consumerMember, id string) int { return cmp.Compare(m.id, id) })
	return slices.Insert(members, at, sender)
}

// retarget computes and stores the members' targets, and returns the sender's.
func (b *streamsBeat) retarget(sender *consumerMember, epoch int32) (own assignment) {
	s := b.c.streams

	// The assignor keeps a task where it was, or else moves it to where its state is. For that it
	// needs each member's previous target and the offsets of the state on its disk.
	var threads []*thread
	for _, member := range b.members(sender) {
		t := &thread{id: member.id, processID: member.process.id, had: b.c.target[member.id]}
		offsets := s.reports.byMember[member.id].offsets
		if member == sender {
			// The group does not reflect this heartbeat yet: a returning static member's target is
			// still under its old id, and the reported offsets are kept only once the request succeeds.
			t.had = b.c.target[cmp.Or(b.replaces, sender.id)]
			if b.request.TaskOffsets != nil {
				offsets = b.topology.knownOffsets(b.request.TaskOffsets)
			}
		}
		for _, o := range offsets {
			task := owned{s.names.key(activeRole, o.SubtopologyID), o.Partition}
			t.reported = append(t.reported, reportedState{task, o.Offset})
		}
		threads = append(threads, t)
	}

	// No task can run until the topics are as the topology needs them, so until then every
	// member gets an empty target.
	var tasks []*assignedTask
	if b.layout.isReady() {
		for _, sub := range b.topology.Subtopologies {
			key := s.names.key(activeRole, sub.SubtopologyID)
			for p := range b.layout.tasks[sub.SubtopologyID] {
				tasks = append(tasks, &assignedTask{owned: owned{key, p}, stateful: len(sub.StateChangelogTopics) > 0})
			}
		}
	}

	assignTasks(threads, tasks, b.settings.Standbys)

	for _, t := range threads {
		target := t.tasks.done()
		if known, ok := b.c.target[t.id]; !ok || !known.equal(target) {
			s.putTarget(t.id, target, b.out)
		}
		if t.id == sender.id {
			own = target
		}
	}
	s.putTargetEpoch(epoch, b.now.UnixMilli(), b.out)
	return own
}

// statuses returns what the sender should know about its group, in Kafka's order.
func (b *streamsBeat) statuses(sender *consumerMember, delayed string) []streamsStatus {
	all := []streamsStatus{}
	add := func(code int8, format string, args ...any) { all = append(all, *newStatus(code, format, args...)) }
	if epoch := sender.process.topologyEpoch; epoch < b.topology.Epoch {
		add(staleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.", epoch, b.topology.Epoch)
	}
	if delayed != "" {
		add(assignmentDelayed, "Assignment delayed due to the configured %s.", delayed)
	}
	if b.layout.status != nil {
		all = append(all, *b.layout.status)
	}
	if by := b.c.streams.shutdownBy; by != "" {
		add(shutdownApplication,
			"Streams group member %s encountered a fatal error and requested a shutdown for the entire application.", by)
	}
	missing := slices.DeleteFunc(slices.Clone(b.settings.RackAwareTags), func(key string) bool {
		return slices.ContainsFunc(sender.process.tags, func(tag keyValue) bool { return tag.key == key })
	})
	if len(missing) > 0 && b.request.Version >= 1 { // a client of version 0 fails at this status
		add(missingClientTags, "Missing required client tags for rack-aware standby assignment: [%s]. "+
			"Configure them via 'client.tag.<tagKey>' in your Streams config.", strings.Join(missing, ", "))
	}
	return all
}
