//go:build interop

package share

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// readState returns the state epoch of the member's partition, as its leader would.
func (m *member) readState(leaderEpoch int32) int32 {
	p := raw.Do[*kmsg.ReadShareGroupStateResponse](m.conn, &kmsg.ReadShareGroupStateRequest{GroupID: m.group, Topics: []kmsg.ReadShareGroupStateRequestTopic{
		{TopicID: m.topicID, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{LeaderEpoch: leaderEpoch}}}}}).Topics[0].Partitions[0]
	expect(m.t, wire.Code(p.ErrorCode).String(), "NONE")
	return p.StateEpoch
}

// The test acts as a later leader that the broker has not heard of. Kafka 4.4 delivers the
// records again.
func deposedLeader(q queue) {
	q.configure(longLock)
	q.produce(0, 6)
	m := q.member("a")
	expect(q.t, m.fetch(3), "0-2×1")
	expect(q.t, m.acknowledge(acks(0, 2, accept)), "ok")
	stateEpoch, fenced := m.readState(1), time.Now()
	expect(q.t, m.writeState(stateEpoch, 1, 6), "NONE")
	real.Until(q.t, patience, "the later leader may confirm", func() bool { return time.Since(fenced) > delivery.Lease })
	expect(q.t, m.fetch(3), "partition error 6, acknowledge error 0")
}

func TestANewLeaderConfirmsNothingDuringTheFormersLease(t *testing.T) {
	t.Parallel()
	c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithTopic("jobs", 1), barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,share"))
	former := c.Leader("jobs", 0)
	configure(t, c.Addrs()[former], "workers", longLock, noBackoff)
	produce(t, c.Addrs()[former], "jobs", 0, 0, 3)
	newMember(t, coordinatorOf(t, c.Addrs()[former], "workers"), "workers", "a", "jobs").join()
	c.Stop(former)
	m, began := newMember(t, c.Addrs()[c.Leader("jobs", 0)], "workers", "a", "jobs"), time.Now()
	expect(t, m.fetch(3), "0-2×1")
	if expect(t, m.acknowledge(acks(0, 2, accept)), "ok"); time.Since(began) < delivery.Lease {
		t.Errorf("acknowledgment confirmed after %v, want no sooner than the lease of %v", time.Since(began), delivery.Lease)
	}
}

// A write and a deletion for a deleted group arrive after a group of the same id has begun.
func delayedStateRequests(q queue) {
	q.configure(longLock)
	q.produce(0, 5)
	m := q.member("a")
	former := m.readState(0)
	m.heartbeat(-1)
	expect(q.t, fmt.Sprint((&script{t: q.t, addr: q.addr}).deleteGroup(q.name)), "0")
	m = q.member("b")
	expect(q.t, m.fetch(2), "0-1×1")
	expect(q.t, m.writeState(former, 0, 5), "FENCED_STATE_EPOCH")
	r := &kmsg.DeleteShareGroupStateRequest{GroupID: q.name, Topics: []kmsg.DeleteShareGroupStateRequestTopic{
		{TopicID: m.topicID, Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{}}}}}
	r.UnknownTags.Set(wire.ExtensionTag, binary.BigEndian.AppendUint32(nil, uint32(former+1)))
	expect(q.t, wire.Code(raw.Do[*kmsg.DeleteShareGroupStateResponse](m.conn, r).Topics[0].Partitions[0].ErrorCode).String(), "FENCED_STATE_EPOCH")
	expect(q.t, m.acknowledge(acks(0, 1, accept)), "ok")
	q.awaitLag(3)
}

// The share coordinator has a state that the group coordinator has lost the records of.
func forgottenState(q queue) {
	q.configure(longLock)
	q.produce(0, 3)
	m := newMember(q.t, q.addr, q.name+"-other", "a", q.name).join() // creates the state topic
	real.Until(q.t, patience, "the state is stored", func() bool {
		return raw.Do[*kmsg.InitializeShareGroupStateResponse](m.conn, &kmsg.InitializeShareGroupStateRequest{GroupID: q.name, Topics: []kmsg.InitializeShareGroupStateRequestTopic{
			{TopicID: m.topicID, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StateEpoch: 1_000_000}}}}}).Topics[0].Partitions[0].ErrorCode == 0
	})
	expect(q.t, q.member("a").fetch(3), "0-2×1")
}
