package group

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const shareType = "share"

// shareGroup is a group of KIP-932. Its members share partitions, so there is nothing to
// revoke: each takes its target with its next heartbeat.
type shareGroup struct {
	id      string
	epoch   int32 // grows with each change of members, subscriptions or topics
	members map[string]*shareMember
	topics  shareTopics

	target   map[string]assignment // computed on demand, and not stored
	targeted int32                 // the epoch that target is for

	work         *ShareWork // in flight, or nil
	waitingSince time.Time  // for the initialization of partitions; zero if not waiting

	check   *ShareCheck // in flight, and no work has begun since; or nil
	checkAt time.Time   // when the next one is due
}

// shareMember is a member of a share group.
type shareMember struct {
	clientID, host  string
	rack            *string
	topics          []string // sorted
	epoch, previous int32
	partitions      assignment
}

func (g *shareGroup) state() string {
	if len(g.members) == 0 {
		return "Empty"
	}
	return "Stable"
}

func shareSessionOf(group, member string) coordinator.Timer {
	return coordinator.Timer{Kind: shareSessionTimer, A: group, B: member}
}

// ShareHeartbeatError is the response to a ShareGroupHeartbeat request that failed.
func ShareHeartbeatError(code wire.Code, text string) *kmsg.ShareGroupHeartbeatResponse {
	r := kmsg.NewPtrShareGroupHeartbeatResponse()
	if r.ErrorCode = int16(code); text != "" {
		r.ErrorMessage = &text
	}
	return r
}

// ShareHeartbeat handles a ShareGroupHeartbeat request. The response is a
// *kmsg.ShareGroupHeartbeatResponse.
func (m *Machine) ShareHeartbeat(r *kmsg.ShareGroupHeartbeatRequest, clientID, host string, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	g, rejected := m.shareGroupFor(r, now)
	var response *kmsg.ShareGroupHeartbeatResponse
	if rejected == nil && r.MemberEpoch == leaveEpoch {
		m.removeShareMember(g, r.MemberID, reasonLeft, out)
		response = &kmsg.ShareGroupHeartbeatResponse{MemberID: &r.MemberID, MemberEpoch: leaveEpoch}
	} else if rejected == nil {
		response, rejected = m.shareHeartbeat(g, r, clientID, host, now, out)
	}
	if rejected != nil {
		out.Reset()
		out.ReplyNow(from, ShareHeartbeatError(rejected.code, rejected.text))
		return
	}
	out.Reply(from, response)
}

// shareGroup finds a group. With create, a missing one is returned but not yet added.
func (m *Machine) shareGroup(id string, create bool) (*shareGroup, *rejection) {
	switch g := m.shares[id]; {
	case g != nil:
		return g, nil
	case m.groups[id] != nil:
		return nil, reject(wire.GroupIDNotFound, "Group %s is not a share group.", id)
	case !create:
		return nil, reject(wire.GroupIDNotFound, "Share group %s not found.", id)
	}
	return &shareGroup{id: id, epoch: max(initialEpoch, m.deletedShareEpoch), members: map[string]*shareMember{}}, nil
}

// MaxShareMemberID is the length of a UUID's longest form.
const MaxShareMemberID = 36

// shareGroupFor validates a heartbeat and returns its group.
func (m *Machine) shareGroupFor(r *kmsg.ShareGroupHeartbeatRequest, now time.Time) (*shareGroup, *rejection) {
	switch {
	case strings.TrimSpace(r.MemberID) == "" || len(r.MemberID) > MaxShareMemberID:
		return nil, reject(wire.InvalidRequest, "MemberId must have 1 to %d characters.", MaxShareMemberID)
	case strings.TrimSpace(r.GroupID) == "":
		return nil, reject(wire.InvalidRequest, "GroupId can't be empty.")
	case r.RackID != nil && strings.TrimSpace(*r.RackID) == "":
		return nil, reject(wire.InvalidRequest, "RackId can't be empty.")
	case r.MemberEpoch == joinEpoch && len(r.SubscribedTopicNames) == 0:
		return nil, reject(wire.InvalidRequest, "SubscribedTopicNames must be set in first request.")
	case r.MemberEpoch < leaveEpoch:
		return nil, reject(wire.InvalidRequest, "MemberEpoch is invalid.")
	}
	g, rejected := m.shareGroup(r.GroupID, r.MemberEpoch == joinEpoch)
	if rejected != nil {
		return nil, rejected
	}
	switch known := g.members[r.MemberID]; {
	case known == nil && r.MemberEpoch != joinEpoch:
		return nil, reject(wire.UnknownMemberID, "Member %s is not a member of group %s.", r.MemberID, g.id)
	case known == nil && len(g.members) >= m.c.ShareMaxSize:
		return nil, reject(wire.GroupMaxSizeReached, "The share group has reached its maximum capacity of %d members.", m.c.ShareMaxSize)
	case known == nil && g.busy(now) && g.work.administrative:
		return nil, reject(wire.CoordinatorLoadInProgress, "The group's offsets are being changed.")
	case known != nil && r.MemberEpoch > joinEpoch && r.MemberEpoch != known.epoch && r.MemberEpoch != known.previous:
		return nil, reject(wire.FencedMemberEpoch, "The member's epoch is %d, not %d. It must abandon all its partitions and rejoin.", known.epoch, r.MemberEpoch)
	}
	return g, nil
}

func (m *Machine) shareHeartbeat(g *shareGroup, r *kmsg.ShareGroupHeartbeatRequest, clientID, host string, now time.Time, out *coordinator.Effects) (*kmsg.ShareGroupHeartbeatResponse, *rejection) {
	id, known := r.MemberID, g.members[r.MemberID]
	before := cmp.Or(known, &shareMember{})
	after := *before
	after.clientID, after.host, after.rack = clientID, host, cmp.Or(r.RackID, before.rack)
	if r.SubscribedTopicNames != nil {
		after.topics = sortedNames(r.SubscribedTopicNames)
	}
	resubscribed := !slices.Equal(before.topics, after.topics)
	if resubscribed || before.clientID != clientID || before.host != host || r.RackID != nil && (before.rack == nil || *before.rack != *r.RackID) {
		out.Append(shareKey(shareMemberKey, g.id, id), shareMemberValue(&after))
	}
	work, topics := m.planShareWork(g, after.topics, now)
	epoch := g.epoch
	if resubscribed || work != nil {
		epoch++
		g.putEpoch(epoch, out)
	}
	if work != nil {
		work.Epoch = epoch
		g.putTopics(topics, out)
	}
	target := g.target
	if g.targeted != epoch {
		members := maps.Clone(g.members)
		members[id] = &after
		target = assignShares(members, topics)
	}
	after.partitions = target[id]
	reassigned := !after.partitions.equal(before.partitions)
	if before.epoch != epoch || reassigned {
		after.epoch, after.previous = epoch, before.epoch
		if r.MemberEpoch != joinEpoch {
			after.previous = r.MemberEpoch // several responses in a row may be lost
		}
		out.Append(shareKey(shareCurrentKey, g.id, id), currentShareValue(&after))
	}
	if m.tooLarge(out) {
		return nil, reject(wire.UnknownServerError, "The group metadata exceeds max.message.bytes of __consumer_offsets.")
	}

	m.shares[g.id], g.target, g.targeted = g, target, epoch
	if known == nil {
		out.Log("share group member joined", "group", g.id, "member_id", id, "client_id", clientID, "client_host", host)
	}
	if work != nil {
		g.begin(work, now)
		out.Perform(work)
	}
	g.checkOffsets(known == nil, now, out)
	c := m.c.Group(g.id)
	out.Set(shareSessionOf(g.id, id), now.Add(c.ShareSession))
	response := kmsg.NewPtrShareGroupHeartbeatResponse()
	response.MemberID, response.MemberEpoch = &id, after.epoch
	response.HeartbeatIntervalMillis = int32(min(c.ShareHeartbeat, g.nextHeartbeat(&after, now)).Milliseconds())
	if reassigned || r.MemberEpoch != before.epoch || r.SubscribedTopicNames != nil {
		response.Assignment = new(kmsg.ShareGroupHeartbeatResponseAssignment)
		for _, topic := range after.partitions.topics() {
			response.Assignment.TopicPartitions = append(response.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: topic, Partitions: after.partitions[topic]})
		}
	}
	return response, nil
}

// nextHeartbeat shortens the interval of a member that waits for partitions, which would
// otherwise idle for a whole one.
func (g *shareGroup) nextHeartbeat(member *shareMember, now time.Time) time.Duration {
	switch {
	case !g.waitingSince.IsZero():
		return max(25*time.Millisecond, now.Sub(g.waitingSince)/4)
	case len(member.partitions) == 0 && len(member.topics) > 0: // its topics do not exist yet
		return 500 * time.Millisecond
	}
	return math.MaxInt64
}

func (m *Machine) removeShareMember(g *shareGroup, id, reason string, out *coordinator.Effects) {
	member := g.members[id]
	out.Log("share group member removed", "group", g.id, "reason", reason, "member_id", id, "client_id", member.clientID, "client_host", member.host)
	out.Stop(shareSessionOf(g.id, id))
	out.Append(shareKey(shareCurrentKey, g.id, id), nil)
	out.Append(shareKey(shareMemberKey, g.id, id), nil)
	g.putEpoch(g.epoch+1, out)
}

func (m *Machine) sharesLoaded(now time.Time, out *coordinator.Effects) {
	for _, id := range slices.Sorted(maps.Keys(m.shares)) {
		for _, member := range slices.Sorted(maps.Keys(m.shares[id].members)) {
			out.Set(shareSessionOf(id, member), now.Add(m.c.Group(id).ShareSession))
		}
	}
}

func (m *Machine) shareExpired(t coordinator.Timer, out *coordinator.Effects) {
	if g := m.shares[t.A]; g != nil && g.members[t.B] != nil {
		m.removeShareMember(g, t.B, reasonSessionTimeout, out)
	}
}

// ShareDescribe handles one group of a ShareGroupDescribe request. The response is a
// *kmsg.ShareGroupDescribeResponseGroup.
func (m *Machine) ShareDescribe(id string, from coordinator.Caller, out *coordinator.Effects) {
	r := kmsg.NewShareGroupDescribeResponseGroup()
	r.GroupID = id
	defer out.Reply(from, &r)
	g, rejected := m.shareGroup(id, false)
	if rejected != nil {
		r.ErrorCode, r.ErrorMessage = int16(rejected.code), &rejected.text
		return
	}
	r.GroupState, r.GroupEpoch, r.AssignmentEpoch, r.Assignor = g.state(), g.epoch, g.epoch, "simple"
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		member := g.members[id]
		d := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: id, RackID: member.rack, MemberEpoch: member.epoch, ClientID: member.clientID, ClientHost: member.host, SubscribedTopicNames: member.topics,
		}
		for _, t := range m.described(member.partitions).TopicPartitions {
			d.Assignment.TopicPartitions = append(d.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions})
		}
		r.Members = append(r.Members, d)
	}
}

// assignShares spreads each topic over its subscribers. With more members than
// partitions, each partition gets ceil(members / partitions) of them, so every member has
// work. Members keep their partitions where the balance allows.
func assignShares(members map[string]*shareMember, topics shareTopics) map[string]assignment {
	subscribers, target := map[string][]string{}, make(map[string]assignment, len(members))
	for _, id := range slices.Sorted(maps.Keys(members)) {
		target[id] = assignment{}
		for _, name := range members[id].topics {
			subscribers[name] = append(subscribers[name], id)
		}
	}
	for _, t := range topics.initialized {
		ids := subscribers[t.Name]
		if len(ids) == 0 {
			continue
		}
		held := make([][]int32, len(ids))
		for i, id := range ids {
			held[i] = members[id].partitions[t.ID]
		}
		for i, partitions := range sharePartitions(t.Partitions, held) {
			target[ids[i]][t.ID] = partitions
		}
	}
	return target
}

// sharePartitions divides one topic among members that hold these partitions now.
func sharePartitions(partitions []int32, held [][]int32) [][]int32 {
	sharing := (len(held) + len(partitions) - 1) / len(partitions)
	least, out := sharing*len(partitions)/len(held), make([][]int32, len(held))
	free := make(map[int32]int, len(partitions))
	for _, p := range partitions {
		free[p] = sharing
	}

	for i := range held {
		for _, p := range held[i] {
			if len(out[i]) < least && free[p] > 0 {
				out[i] = append(out[i], p)
				free[p]--
			}
		}
	}

	for _, p := range partitions {
		for range free[p] {
			best := -1
			for i := range out {
				lighter := best < 0 || len(out[i]) < len(out[best]) || len(out[i]) == len(out[best]) && slices.Contains(held[i], p)
				if lighter && (sharing == 1 || !slices.Contains(out[i], p)) {
					best = i
				}
			}
			out[best] = append(out[best], p)
		}
	}

	for i := range out {
		slices.Sort(out[i])
	}
	return out
}
