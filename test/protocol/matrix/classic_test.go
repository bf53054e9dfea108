package matrix

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicState is a client's part in the classic protocol.
type classicState struct {
	joinVersion int16  // 0: the latest
	userData    []byte // of the assignments that it makes as the leader

	conn    *raw.Conn               // for JoinGroup, which blocks its connection
	pending chan joinResult         // set while a JoinGroup has no response
	joined  *kmsg.JoinGroupResponse // set until it has sent SyncGroup
	synced  bool
}

type joinResult struct {
	response kmsg.Response
	err      error
}

func (c *client) classicStep() string {
	switch {
	case c.pending != nil:
		return c.awaitJoin(true, "")
	case c.joined != nil:
		return c.sync()
	case !c.synced:
		return c.join()
	}
	r := &kmsg.HeartbeatRequest{Version: 4, Group: c.g.id, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch}
	if code := ask[*kmsg.HeartbeatResponse](c.g, r).ErrorCode; code != 0 {
		return c.fail(code)
	}
	return "ok"
}

func (c *client) join() string {
	protocol := "cooperative-sticky"
	if c.kind == eager {
		protocol = "range"
		c.holds = nil
	}
	subscription := kmsg.ConsumerMemberMetadata{Version: 1, Topics: c.topics}
	for _, topic := range slices.Sorted(maps.Keys(c.holds)) {
		owned := kmsg.ConsumerMemberMetadataOwnedPartition{Topic: topic, Partitions: slices.Sorted(slices.Values(c.holds[topic]))}
		subscription.OwnedPartitions = append(subscription.OwnedPartitions, owned)
	}
	r := &kmsg.JoinGroupRequest{
		Version: cmp.Or(c.joinVersion, 9), Group: c.g.id, MemberID: c.id, InstanceID: c.instance,
		SessionTimeoutMillis: longTimeout, RebalanceTimeoutMillis: longTimeout, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: protocol, Metadata: subscription.AppendTo(nil)}},
	}
	if c.conn == nil {
		c.conn = c.g.dial()
	}
	before := c.g.classicDescription()
	replaced := ""
	if c.id == "" {
		replaced = c.idIn(before)
	}
	correlation := c.conn.Write(r)
	result := make(chan joinResult, 1)
	go func() { // ends with the connection at the latest
		response, err := c.conn.Read(r, correlation, 10*patience)
		result <- joinResult{response, err}
	}()
	c.pending = result
	c.joined = nil
	c.synced = false
	return c.awaitJoin(before.ErrorCode == 0, replaced)
}

// idIn returns the member id that a description has for the client, or "".
func (c *client) idIn(d kmsg.DescribeGroupsResponseGroup) string {
	for _, m := range d.Members {
		sameInstance := c.instance != nil && m.InstanceID != nil && *m.InstanceID == *c.instance
		if m.MemberID == c.id || c.id == "" && sameInstance {
			return m.MemberID
		}
	}
	return ""
}

// isHeld reports whether the coordinator holds the client's JoinGroup until another member joins.
// It asks the coordinator, since by its silence alone a slow one would look the same.
func (c *client) isHeld(replaced string) bool {
	d := c.g.classicDescription()
	id := c.idIn(d)
	if d.State != "PreparingRebalance" || id == "" || id == replaced {
		return false
	}
	joining := 0
	for _, other := range c.g.clients {
		if other.pending != nil && other.idIn(d) != "" {
			joining++
		}
	}
	return joining < len(d.Members)
}

// awaitJoin waits until the client's JoinGroup has a response or is held. replaced is the member
// id that its instance had before.
func (c *client) awaitJoin(mayBeHeld bool, replaced string) string {
	for interval := time.Millisecond; interval < patience; interval *= 2 {
		select {
		case result := <-c.pending:
			text := c.finishJoin(result)
			c.g.collectJoins()
			return text
		case <-time.After(interval):
		}
		if mayBeHeld && c.isHeld(replaced) {
			c.id = c.idIn(c.g.classicDescription()) // for descriptions; a static member has not been told yet
			return "held"
		}
	}
	c.g.t.Fatalf("%s got no response to JoinGroup: %s", c.name, c.g.describe())
	return ""
}

// collectJoins reads the responses of a join phase that has ended, before the next can begin.
func (g *group) collectJoins() {
	for _, c := range g.clients {
		if c.pending != nil && !c.isHeld("") {
			c.finishJoin(<-c.pending)
		}
	}
}

func (c *client) finishJoin(result joinResult) string {
	if result.err != nil {
		c.g.t.Fatalf("JoinGroup of %s: %v", c.name, result.err)
	}
	c.pending = nil
	r := result.response.(*kmsg.JoinGroupResponse)
	switch wire.Code(r.ErrorCode) {
	case wire.None:
		c.id = r.MemberID
		c.setEpoch(r.Generation)
		c.joined = r
		return "joined"
	case wire.MemberIDRequired:
		c.id = r.MemberID
		return c.join()
	}
	return c.fail(r.ErrorCode)
}

func (c *client) sync() string {
	joined := c.joined
	// A follower's request would wait for the leader's.
	if joined.LeaderID != c.id && c.g.classicDescription().State == "CompletingRebalance" {
		return "awaits the leader"
	}
	r := &kmsg.SyncGroupRequest{Version: 3, Group: c.g.id, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch}
	if !joined.SkipAssignment {
		r.GroupAssignment = c.assignRanges(joined.Members)
	}
	response := ask[*kmsg.SyncGroupResponse](c.g, r)
	if response.ErrorCode != 0 {
		return c.fail(response.ErrorCode)
	}
	assigned := c.g.decodeAssignment(response.MemberAssignment)
	c.joined = nil
	c.synced = true
	for topic, held := range c.holds {
		if slices.ContainsFunc(held, func(p int32) bool { return !slices.Contains(assigned[topic], p) }) {
			c.synced = false // it rejoins to report what it has revoked
		}
	}
	c.take(assigned)
	return "holds " + c.holds.String()
}

// assignRanges is the leader's work.
func (c *client) assignRanges(members []kmsg.JoinGroupResponseMember) (all []kmsg.SyncGroupRequestGroupAssignment) {
	slices.SortFunc(members, func(a, b kmsg.JoinGroupResponseMember) int {
		return strings.Compare(c.g.nameOf(a.MemberID), c.g.nameOf(b.MemberID))
	})
	subscribers := map[string][]int{}
	for i, m := range members {
		var subscription kmsg.ConsumerMemberMetadata
		if err := subscription.ReadFrom(m.ProtocolMetadata); err != nil {
			c.g.t.Fatalf("the subscription of %s: %v", m.MemberID, err)
		}
		for _, topic := range subscription.Topics {
			subscribers[topic] = append(subscribers[topic], i)
		}
	}
	for i, m := range members {
		assignment := kmsg.ConsumerMemberAssignment{UserData: c.userData}
		for topic, among := range subscribers {
			assigned := kmsg.ConsumerMemberAssignmentTopic{Topic: topic}
			for p := range partitions {
				if among[p*len(among)/partitions] == i {
					assigned.Partitions = append(assigned.Partitions, int32(p))
				}
			}
			if len(assigned.Partitions) > 0 {
				assignment.Topics = append(assignment.Topics, assigned)
			}
		}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: assignment.AppendTo(nil)})
	}
	return all
}

func (g *group) decodeAssignment(data []byte) holdings {
	held := holdings{}
	if len(data) == 0 {
		return held
	}
	var assignment kmsg.ConsumerMemberAssignment
	if err := assignment.ReadFrom(data); err != nil {
		g.t.Fatalf("the assignment %x: %v", data, err)
	}
	for _, t := range assignment.Topics {
		held[t.Topic] = t.Partitions
	}
	return held
}

type member = kmsg.LeaveGroupRequestMember

// remove sends LeaveGroup.
func (g *group) remove(version int16, members ...member) string {
	r := &kmsg.LeaveGroupRequest{Version: version, Group: g.id, MemberID: members[0].MemberID, Members: members}
	response := ask[*kmsg.LeaveGroupResponse](g, r)
	text := codeName(response.ErrorCode)
	for _, m := range response.Members {
		text += " " + codeName(m.ErrorCode)
	}
	return text
}
