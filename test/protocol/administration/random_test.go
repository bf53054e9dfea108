package administration

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A script sends each request to a random node, checks the result there at once, and never retries.
func TestEachSuccessShowsInTheNextResponse(t *testing.T) {
	t.Run("one node", func(t *testing.T) {
		c := fixture.Single(t)
		c.AwaitLiveBrokers(1)
		newScript(t, c.Nodes).run()
	})
	t.Run("three nodes and then two", func(t *testing.T) {
		c := fixture.Start(t, 3, fixture.With(real.PatientPeers, "default.replication.factor=1"))
		controller, others := roles(t, c)
		s := newScript(t, c.Nodes)
		s.run()

		controller.Stop()
		c.Via(others...).AwaitLiveBrokers(2)
		s.nodes = others
		for name := range s.topics { // they may have replicas on the stopped node
			s.delete(s.sessions[others[s.rng.IntN(2)].ID], name)
		}
		s.run()
	})
}

type script struct {
	t        *testing.T
	rng      *rand.Rand
	nodes    []*fixture.Node // those that run
	sessions map[int]session
	topics   map[string]*topic // the ledger
}

type topic struct {
	id         [16]byte
	partitions int32
	replicas   []int32 // of partition 0, whose leader is the first
}

func newScript(t *testing.T, nodes []*fixture.Node) *script {
	s := &script{t: t, rng: rand.New(rand.NewPCG(testseed.New(t), 0)), nodes: nodes, sessions: map[int]session{}, topics: map[string]*topic{}}
	for _, n := range nodes {
		s.sessions[n.ID] = connect(t, n)
	}
	return s
}

func (s *script) run() {
	steps := 80
	if load.Soak() {
		steps = 3000
	}
	for range steps {
		node := s.nodes[s.rng.IntN(len(s.nodes))]
		at := s.sessions[node.ID]
		name := fmt.Sprint("t", s.rng.IntN(2))
		if s.topics[name] == nil {
			s.create(at, name, int32(node.ID))
			continue
		}
		actions := []func(session, string){s.delete, s.delete, s.createAgain, s.grow, s.rotateLeader, s.alterDefault, s.alterCredential}
		actions[s.rng.IntN(len(actions))](at, name)
	}
}

func (s *script) check(at session, name string) {
	s.t.Helper()
	got, want := at.describe(name, false), s.topics[name]
	at.expect("Metadata", got.ErrorCode, wire.None)
	first := got.Partitions[0]
	sameTopic := got.TopicID == want.id && len(got.Partitions) == int(want.partitions)
	if !sameTopic || !slices.Equal(first.Replicas, want.replicas) || first.Leader != want.replicas[0] {
		s.t.Fatalf("metadata of %s = %+v, want %+v", name, got, want)
	}
}

func (s *script) create(at session, name string, leader int32) {
	created := &topic{partitions: 1 + s.rng.Int32N(12), replicas: []int32{leader}}
	for _, n := range s.nodes {
		if int32(n.ID) != leader {
			created.replicas = append(created.replicas, int32(n.ID))
		}
	}
	result := at.create(name, created.partitions, timeoutMillis, created.replicas...)
	at.expect("CreateTopics", result.ErrorCode, wire.None)
	created.id = result.TopicID
	s.topics[name] = created

	produced := raw.Do[*kmsg.ProduceResponse](at.conn, raw.ProduceRequest(9, 1, name, 0, oneRecord())).Topics[0].Partitions[0]
	at.expect("Produce", produced.ErrorCode, wire.None)
	if produced.BaseOffset != 0 {
		s.t.Fatalf("the first record of a new topic has offset %d", produced.BaseOffset)
	}
	s.check(at, name)
}

func oneRecord() []byte {
	now := time.Now().UnixMilli()
	record := kmsg.Record{Length: 7, Value: []byte("v")}
	batch := kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: record.AppendTo(nil),
	}
	const lengthEnd, checksumEnd = 12, 21
	encoded := batch.AppendTo(nil)
	batch.Length = int32(len(encoded) - lengthEnd)
	batch.CRC = int32(crc32.Checksum(encoded[checksumEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return batch.AppendTo(nil)
}

func (s *script) createAgain(at session, name string) {
	at.expect("a second CreateTopics", at.create(name, 1, timeoutMillis, int32(s.nodes[0].ID)).ErrorCode, wire.TopicAlreadyExists)
}

func (s *script) delete(at session, name string) {
	if s.rng.IntN(2) == 0 {
		at.expect("DeleteTopics", at.delete(name), wire.None)
	} else {
		at.expect("DeleteTopics by id", at.deleteByID(s.topics[name].id), wire.None)
	}
	delete(s.topics, name)
	at.expect("Metadata after DeleteTopics", at.describe(name, false).ErrorCode, wire.UnknownTopicOrPartition)
}

func (s *script) grow(at session, name string) {
	s.topics[name].partitions++
	at.expect("CreatePartitions", at.grow(name, s.topics[name].partitions), wire.None)
	s.check(at, name)
}

func (s *script) rotateLeader(at session, name string) {
	moved := s.topics[name]
	moved.replicas = append(moved.replicas[1:], moved.replicas[0])
	at.expect("AlterPartitionReassignments", at.reassign(name, moved.replicas), wire.None)
	at.expect("ListPartitionReassignments", at.reassignments().ErrorCode, wire.None)

	// Only a null list means all partitions.
	none := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: timeoutMillis, Topics: []kmsg.ElectLeadersRequestTopic{}}
	if elected := raw.Do[*kmsg.ElectLeadersResponse](at.conn, none).Topics; len(elected) > 0 {
		s.t.Fatalf("an election for no partition: %+v", elected)
	}
	if code := at.elect(name); wire.Code(code) != wire.ElectionNotNeeded {
		at.expect("ElectLeaders", code, wire.None)
	}
	s.check(at, name)
}

// alterDefault changes a config of all brokers, which a broker describes from memory.
func (s *script) alterDefault(at session, name string) {
	value := fmt.Sprint(1_000_000 + s.rng.IntN(1_000_000))
	alter := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "message.max.bytes", Value: &value}},
	}}}
	at.expect("IncrementalAlterConfigs", raw.Do[*kmsg.IncrementalAlterConfigsResponse](at.conn, alter).Resources[0].ErrorCode, wire.None)
	describe := &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{"max.message.bytes"}},
	}}
	if got := *raw.Do[*kmsg.DescribeConfigsResponse](at.conn, describe).Resources[0].Configs[0].Value; got != value {
		s.t.Fatalf("max.message.bytes is %s, want %s", got, value)
	}
}

func (s *script) alterCredential(at session, _ string) {
	iterations := 4096 + s.rng.Int32N(4096)
	at.expect("AlterUserScramCredentials", at.setCredential("app", iterations), wire.None)
	described := raw.Do[*kmsg.DescribeUserSCRAMCredentialsResponse](at.conn, &kmsg.DescribeUserSCRAMCredentialsRequest{})
	if got := described.Results[0].CredentialInfos[0].Iterations; got != iterations {
		s.t.Fatalf("the credential has %d iterations, want %d", got, iterations)
	}
}
