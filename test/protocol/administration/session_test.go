package administration

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

const timeoutMillis = 50_000

// session is one connection to one node. It retries nothing.
type session struct {
	t    *testing.T
	conn *raw.Conn
}

func connect(t *testing.T, n *fixture.Node) session { return session{t, raw.Dial(t, n.Addr)} }

// roles returns the controller of a cluster whose nodes all run, and the other nodes.
func roles(t *testing.T, c *fixture.Cluster) (controller *fixture.Node, others []*fixture.Node) {
	c.AwaitLiveBrokers(len(c.Nodes))
	described, err := c.Admin().BrokerMetadata(c.Context())
	fixture.Check(t, err)
	for _, n := range c.Nodes {
		if n.ID != int(described.Controller) {
			others = append(others, n)
		}
	}
	return c.Node(int(described.Controller)), others
}

func (s session) expect(what string, got int16, want wire.Code) {
	s.t.Helper()
	if wire.Code(got) != want {
		s.t.Fatalf("%s: %v, want %v", what, wire.Code(got), want)
	}
}

func (s session) create(topic string, partitions, timeoutMillis int32, replicas ...int32) kmsg.CreateTopicsResponseTopic {
	wanted := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		wanted.ReplicaAssignment = append(wanted.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	request := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: timeoutMillis, Topics: []kmsg.CreateTopicsRequestTopic{wanted}}
	return raw.Do[*kmsg.CreateTopicsResponse](s.conn, request).Topics[0]
}

func (s session) delete(topic string) int16 {
	request := &kmsg.DeleteTopicsRequest{Version: 3, TimeoutMillis: timeoutMillis, TopicNames: []string{topic}}
	return raw.Do[*kmsg.DeleteTopicsResponse](s.conn, request).Topics[0].ErrorCode
}

func (s session) deleteByID(id [16]byte) int16 {
	request := &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: timeoutMillis, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}
	return raw.Do[*kmsg.DeleteTopicsResponse](s.conn, request).Topics[0].ErrorCode
}

func (s session) grow(topic string, count int32) int16 {
	request := &kmsg.CreatePartitionsRequest{
		Version: 3, TimeoutMillis: timeoutMillis, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}},
	}
	return raw.Do[*kmsg.CreatePartitionsResponse](s.conn, request).Topics[0].ErrorCode
}

func (s session) describe(topic string, create bool) kmsg.MetadataResponseTopic {
	request := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: create, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	return raw.Do[*kmsg.MetadataResponse](s.conn, request).Topics[0]
}

// reassign and elect apply to partition 0.
func (s session) reassign(topic string, replicas []int32) int16 {
	request := &kmsg.AlterPartitionAssignmentsRequest{Version: 1, TimeoutMillis: timeoutMillis, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}},
	}}
	return raw.Do[*kmsg.AlterPartitionAssignmentsResponse](s.conn, request).Topics[0].Partitions[0].ErrorCode
}

func (s session) elect(topic string) int16 {
	request := &kmsg.ElectLeadersRequest{
		Version: 2, TimeoutMillis: timeoutMillis, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{0}}},
	}
	return raw.Do[*kmsg.ElectLeadersResponse](s.conn, request).Topics[0].Partitions[0].ErrorCode
}

func (s session) reassignments() *kmsg.ListPartitionReassignmentsResponse {
	return raw.Do[*kmsg.ListPartitionReassignmentsResponse](s.conn, &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: timeoutMillis})
}

func (s session) setCredential(user string, iterations int32) int16 {
	request := &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: user, Mechanism: 1, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)},
	}}
	return raw.Do[*kmsg.AlterUserSCRAMCredentialsResponse](s.conn, request).Results[0].ErrorCode
}
