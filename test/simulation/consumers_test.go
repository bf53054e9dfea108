package simulation

import (
	"fmt"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	readUncommitted int8 = iota
	readCommitted
)

// consumer tails every topic. A record that it is served is below the high
// watermark, and so as binding as an acknowledged one.
func consumer(c *client) {
	positions := map[partitionID]int64{}
	for c.idle(time.Second) {
		p := c.w.tree.id(c.anyPartition(userTopics...))
		if c.w.tree.node(znode.TopicPath(p.Topic)) == nil {
			continue
		}
		position, ok := positions[p]
		if !ok {
			position = c.earliest(p.TopicPartition)
		}
		r := c.fetch(p, position, readUncommitted)
		if r == nil {
			delete(positions, p)
			continue
		}
		log, next := decode(r.RecordBatches)
		positions[p] = max(position, next)
		leader := c.leaders[p.TopicPartition]
		c.w.history.detail(c.name, "broker %d serves %v from offset %d to %d; log start %d", leader, p, position, positions[p], r.LogStartOffset)
		c.w.ledger.observe(p, log)
		c.w.checkLogStart(p, leader, r.LogStartOffset)
	}
}

// currentGroup changes with time, so that later commits do not hide a lost one.
func (w *world) currentGroup(prefix string) string {
	return fmt.Sprintf("%s-%d", prefix, time.Since(w.history.start)/(12*time.Second))
}

// groupMember joins the current group and commits offsets for its assignment.
func groupMember(c *client) {
	var group, member string
	for c.idle(time.Second) {
		if current := c.w.currentGroup("group"); current != group {
			group, member = current, ""
		}
		generation, assigned, code := c.join(group, &member)
		for code == wire.None && c.idle(3*time.Second) && group == c.w.currentGroup("group") {
			heartbeat := &kmsg.HeartbeatRequest{Version: 4, Group: group, Generation: generation, MemberID: member}
			_, code = coordinate(c, groupCoordinator, group, heartbeat, func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode })
			if code == wire.None && len(assigned) > 0 {
				code = c.commitOffset(groupPartition{group, int32(pick(c.rng, assigned...))}, member, generation)
			}
		}
		if code == wire.UnknownMemberID {
			member = ""
		}
	}
}

// join takes part in a rebalance. An assignment has one byte for each partition.
func (c *client) join(group string, member *string) (generation int32, assigned []byte, _ wire.Code) {
	request := &kmsg.JoinGroupRequest{Version: 3, Group: group, MemberID: *member, SessionTimeoutMillis: 6000, RebalanceTimeoutMillis: 3500,
		ProtocolType: "simulation", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "round-robin"}}}
	joined, code := coordinate(c, groupCoordinator, group, request, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if code != wire.None {
		return 0, nil, code
	}
	*member = joined.MemberID
	sync := &kmsg.SyncGroupRequest{Version: 3, Group: group, Generation: joined.Generation, MemberID: *member}
	for i, m := range joined.Members {
		a := kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID}
		for p := i; p < eventsPartitions; p += len(joined.Members) {
			a.MemberAssignment = append(a.MemberAssignment, byte(p))
		}
		sync.GroupAssignment = append(sync.GroupAssignment, a)
	}
	synced, code := coordinate(c, groupCoordinator, group, sync, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	if code != wire.None {
		return 0, nil, code
	}
	return joined.Generation, append(assigned, synced.MemberAssignment...), code
}

// commitOffset sends one commit. One that was sent twice does not count as
// acknowledged, since the other copy may still overwrite later commits.
func (c *client) commitOffset(to groupPartition, member string, generation int32) wire.Code {
	commit, sent := c.w.ledger.newCommit(to, nil), c.sent
	r := call[*kmsg.OffsetCommitResponse](c, c.coordinators[to.group], &kmsg.OffsetCommitRequest{Version: 8, Group: to.group, Generation: generation, MemberID: member,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: eventsTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: to.partition, Offset: commit.value, LeaderEpoch: -1}}}}})
	code := noResponse
	if r != nil && c.sent == sent+1 {
		code = wire.Code(r.Topics[0].Partitions[0].ErrorCode)
	}
	c.w.history.detail(c.name, "OffsetCommit %d for %v on broker %d: %v", commit.value, to, c.coordinators[to.group], code)
	if code == wire.None {
		commit.acked = time.Now()
		c.w.totals.commits.Add(1)
	}
	return code
}

// fetchOffset returns a group's offset: -1 if it has none, -2 after an error.
func (c *client) fetchOffset(of groupPartition, stable bool) int64 {
	request := &kmsg.OffsetFetchRequest{Version: 7, Group: of.group, RequireStable: stable,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: eventsTopic, Partitions: []int32{of.partition}}}}
	r, code := coordinate(c, groupCoordinator, of.group, request, func(r *kmsg.OffsetFetchResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	})
	if code != wire.None {
		c.w.history.detail(c.name, "OffsetFetch for %v: %v", of, code)
		return -2
	}
	return r.Topics[0].Partitions[0].Offset
}

// offsetReader commits once each for many groups, and reads their offsets back. That shows
// a coordinator that serves a corrupt commit as absent, even if another one takes over later.
func offsetReader(c *client) {
	w := c.w
	var committed []groupPartition
	for n := 0; c.idle(time.Second); n++ {
		state := w.tree.node(znode.StatePath(offsetsPartition.Topic, 0))
		s, _ := znode.DecodePartitionState(w.tree.data(znode.StatePath(offsetsPartition.Topic, 0))) // no state: no leader
		to := groupPartition{group: fmt.Sprint(c.name, "-", n)}
		if c.coordinators[to.group] = s.Leader; n%2 == 0 && c.commitOffset(to, "", -1) == wire.None {
			committed = append(committed, to)
		}
		request := &kmsg.OffsetFetchRequest{Version: 8}
		for _, of := range committed {
			request.Groups = append(request.Groups, kmsg.OffsetFetchRequestGroup{Group: of.group,
				Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: eventsTopic, Partitions: []int32{of.partition}}}})
		}
		r := call[*kmsg.OffsetFetchResponse](c, s.Leader, request)
		if r == nil || w.tree.node(znode.StatePath(offsetsPartition.Topic, 0)) != state {
			continue // a deposed coordinator may be stale
		}
		w.audit(func(a audit) {
			for _, g := range r.Groups {
				if g.ErrorCode == 0 && g.Topics[0].Partitions[0].ErrorCode == 0 {
					a.checkOffset(groupPartition{group: g.Group}, g.Topics[0].Partitions[0].Offset)
				}
			}
		})
	}
}
