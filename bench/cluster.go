//go:build bench

package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// startCluster starts three brokers.
func startCluster(t testing.TB, server fixture.ZooKeeper, properties ...string) *fixture.Cluster {
	return fixture.StartOn(t, server, 3, fixture.With(append([]string{"inter.broker.protocol.version=3.9"}, properties...)...))
}

// spread makes a topic whose partitions the brokers lead in turn, RF 3.
func spread(c *fixture.Cluster, topic string, partitions int) {
	c.T().Helper()
	createPlaced(c, topic, partitions, func(p int32) []int32 { return []int32{p%3 + 1, (p+1)%3 + 1, (p+2)%3 + 1} })
}

// retryPause is how long createPlaced waits for a new controller before it asks again.
const retryPause = 50 * time.Millisecond

func createPlaced(c *fixture.Cluster, topic string, partitions int, place func(int32) []int32) {
	c.T().Helper()
	r := kmsg.NewPtrCreateTopicsRequest()
	want := kmsg.NewCreateTopicsRequestTopic()
	want.Topic, want.NumPartitions, want.ReplicationFactor = topic, -1, -1
	for p := range int32(partitions) {
		want.ReplicaAssignment = append(want.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
			Partition: p, Replicas: place(p)})
	}
	r.Topics, r.TimeoutMillis = append(r.Topics, want), 600_000
	ctx, cancel := context.WithTimeout(context.Background(), 11*time.Minute)
	defer cancel()

	// By default the client doubles its pauses, and a failover would seem to end with one of them.
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(retryPause),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }))
	fixture.Check(c.T(), err)
	defer client.Close()

	code := wire.None
	// A large failover outlasts the client's own retries.
	real.Until(c.T(), 10*time.Minute, "a controller to create "+topic, func() bool {
		response, err := r.RequestWith(ctx, client)
		if err != nil {
			c.T().Fatal(err)
		}
		code = wire.Code(response.Topics[0].ErrorCode)
		return code != wire.NotController
	})
	if code != wire.None && code != wire.TopicAlreadyExists { // as after a lost response
		c.T().Fatalf("code of creating topic %s = %v, want NONE", topic, code)
	}
	settle(c, topic, partitions)
}

// settle waits until every partition has all its replicas in sync and is led by
// the first of them.
func settle(c *fixture.Cluster, topic string, partitions int) {
	c.T().Helper()
	real.Until(c.T(), 15*time.Minute, topic+" in sync and led as preferred", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		m, err := c.SharedAdmin().Metadata(ctx, topic)
		if err != nil || len(m.Topics[topic].Partitions) != partitions || len(m.Brokers) != len(c.Nodes) {
			return false
		}
		misled := kadm.TopicsSet{}
		for _, p := range m.Topics[topic].Partitions {
			if len(p.ISR) != len(p.Replicas) {
				return false
			}
			if p.Leader != p.Replicas[0] {
				misled.Add(topic, p.Partition)
			}
		}
		if len(misled) > 0 {
			_, _ = c.SharedAdmin().ElectLeaders(ctx, kadm.ElectPreferredReplica, misled) // or the next time
		}
		return len(misled) == 0
	})
}

// brokerMetadata asks a broker each time. kadm would repeat the first list that it got.
func brokerMetadata(c *fixture.Cluster) (*kmsg.MetadataResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	r := kmsg.NewPtrMetadataRequest()
	r.Topics = []kmsg.MetadataRequestTopic{}
	return r.RequestWith(ctx, c.SharedAdmin().Raw)
}

func controllerOf(c *fixture.Cluster) int32 {
	m, err := brokerMetadata(c)
	if err != nil {
		c.T().Fatal(err)
	}
	return m.ControllerID
}

// sender sends one record after the other with acks=all to one partition over
// raw connections, and asks for the leader without a pause when there is none:
// what it waits is the cluster's doing.
type sender struct {
	c         *fixture.Cluster
	topic     string
	partition int32
	stop      chan struct{}
	ended     sync.WaitGroup

	mu   sync.Mutex
	cond *sync.Cond
	acks []time.Time
}

func startSender(c *fixture.Cluster, topic string, partition int32) *sender {
	s := &sender{c: c, topic: topic, partition: partition, stop: make(chan struct{})}
	s.cond = sync.NewCond(&s.mu)
	s.ended.Go(s.run)
	return s
}

func (s *sender) run() {
	var conn *rawConn
	defer func() { conn.close() }()
	payload := batchOf(100)
	leader := int32(-1)
	for n := int32(0); ; n++ {
		select {
		case <-s.stop:
			return
		default:
		}
		if conn == nil {
			if leader < 0 {
				leader = s.leader()
			}
			if conn = dial(s.c, leader, time.Minute); conn == nil {
				leader = -1
				continue
			}
		}
		r := kmsg.NewPtrProduceRequest()
		r.Version, r.Acks, r.TimeoutMillis = 10, -1, 30_000
		r.Topics = []kmsg.ProduceRequestTopic{{Topic: s.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: s.partition, Records: payload}}}}
		resp, err := conn.do(r)
		if err != nil {
			conn.close()
			conn, leader = nil, -1
			continue
		}
		p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if p.ErrorCode == 0 {
			s.mu.Lock()
			s.acks = append(s.acks, time.Now())
			s.cond.Broadcast()
			s.mu.Unlock()
			continue
		}
		conn.close()
		conn = nil
		if next := p.CurrentLeader.LeaderID; next != leader {
			leader = next
		} else {
			leader = -1
		}
	}
}

// batchOf is a set of one record.
func batchOf(size int) []byte {
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	b.Append(time.Now().UnixMilli(), nil, make([]byte, size))
	set, err := b.Build()
	if err != nil {
		panic(err) // one record is always well formed
	}
	return set
}

// leader asks every broker that responds, and believes the newest leader epoch.
func (s *sender) leader() int32 {
	leader, epoch := int32(-1), int32(-1)
	for _, n := range s.c.Nodes {
		conn := dial(s.c, int32(n.ID), 200*time.Millisecond)
		if conn == nil {
			continue
		}
		r := kmsg.NewPtrMetadataRequest()
		r.Version, r.Topics = 9, []kmsg.MetadataRequestTopic{{Topic: new(s.topic)}}
		resp, err := conn.do(r)
		conn.close()
		if err != nil {
			continue
		}
		for _, t := range resp.(*kmsg.MetadataResponse).Topics {
			for _, p := range t.Partitions {
				if p.Partition == s.partition && p.LeaderEpoch > epoch {
					leader, epoch = p.Leader, p.LeaderEpoch
				}
			}
		}
	}
	return leader
}

// more waits for so many more responses.
func (s *sender) more(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for want := len(s.acks) + n; len(s.acks) < want; {
		s.cond.Wait()
	}
}

// gap ends the sender and returns the longest time between two responses since.
func (s *sender) gap(since time.Time) (longest time.Duration) {
	close(s.stop)
	s.ended.Wait()
	for i := 1; i < len(s.acks); i++ {
		if s.acks[i].After(since) {
			longest = max(longest, s.acks[i].Sub(s.acks[i-1]))
		}
	}
	return longest
}

type rawConn struct {
	nc    net.Conn
	limit time.Duration
	next  int32
}

func dial(c *fixture.Cluster, id int32, limit time.Duration) *rawConn {
	if id < 1 { // no leader
		return nil
	}
	nc, err := net.DialTimeout("tcp", c.Node(int(id)).Addr, time.Second)
	if err != nil {
		return nil
	}
	return &rawConn{nc: nc, limit: limit}
}

func (r *rawConn) close() {
	if r != nil {
		r.nc.Close()
	}
}

func (r *rawConn) do(q kmsg.Request) (kmsg.Response, error) {
	r.next++
	_ = r.nc.SetDeadline(time.Now().Add(r.limit))
	if _, err := r.nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, q, r.next)); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(r.nc, size[:]); err != nil {
		return nil, err
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(r.nc, b); err != nil {
		return nil, err
	}
	if len(b) < 5 {
		return nil, errors.New("half a response")
	}
	b = b[4:]
	if q.IsFlexible() {
		b = b[1:]
	}
	resp := q.ResponseKind()
	resp.SetVersion(q.GetVersion())
	return resp, resp.ReadFrom(b)
}
