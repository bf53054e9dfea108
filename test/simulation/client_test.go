package simulation

import (
	"context"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const requestTimeout = 5 * time.Second

// client is a Kafka client that one goroutine owns. Like any other it routes by
// cached metadata, and so keeps talking to deposed leaders.
type client struct {
	w    *world
	ctx  context.Context
	name string
	rng  *random
	net  *endpoint

	conns        map[int32]*peer.Conn
	leaders      map[wire.TopicPartition]int32
	coordinators map[string]int32
	sent         int // requests written, including those that peer.Conn repeats
}

func (w *world) newClient(ctx context.Context, name string, rng *random) *client {
	return &client{w: w, ctx: ctx, name: name, rng: rng, net: w.net.endpoint(clientHost),
		conns: map[int32]*peer.Conn{}, leaders: map[wire.TopicPartition]int32{}, coordinators: map[string]int32{}}
}

func (c *client) close() { c.net.reset() }

// idle waits for up to d, or until the next fault is about to strike.
func (c *client) idle(d time.Duration) bool {
	select {
	case <-time.After(c.rng.between(0, d)):
	case <-*c.w.alarm.Load():
	case <-c.ctx.Done():
	}
	return c.ctx.Err() == nil
}

func (c *client) backOff(attempt int) bool {
	return wait(c.ctx, c.rng.between(10*time.Millisecond, 30*time.Millisecond)<<min(2*attempt, 6))
}

func (c *client) anyBroker() int32 { return int32(pick(c.rng, c.w.machines...).host) }

// call sends a request, and returns nil if no response comes.
func call[R kmsg.Response](c *client, broker int32, request kmsg.Request) (response R) {
	if broker <= 0 {
		return response
	}
	if c.conns[broker] == nil {
		c.conns[broker] = peer.New(peer.Options{
			Address:  func() (string, bool) { return brokerAddress(broker), true },
			ClientID: c.name, Timeout: requestTimeout, MaxPause: time.Millisecond, Dialer: peer.Plaintext{Connect: c.net.Dial},
		})
	}
	r, err := c.conns[broker].RequestFor(c.ctx, func(*peer.Versions) (kmsg.Request, error) { c.sent++; return request, nil })
	if err != nil {
		return response
	}
	return r.(R)
}

// noResponse stands for a connection error or a timeout.
const noResponse = wire.NetworkException

func (c *client) metadata(broker int32) *kmsg.MetadataResponse {
	return call[*kmsg.MetadataResponse](c, broker, &kmsg.MetadataRequest{Version: 12})
}

// leader returns a partition's leader, or no positive number if none is known.
func (c *client) leader(tp wire.TopicPartition) int32 {
	if c.leaders[tp] <= 0 {
		request := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &tp.Topic}}}
		if r := call[*kmsg.MetadataResponse](c, c.anyBroker(), request); r != nil {
			for _, p := range r.Topics[0].Partitions {
				c.leaders[wire.TopicPartition{Topic: tp.Topic, Partition: p.Partition}] = p.Leader
			}
		}
	}
	return c.leaders[tp]
}

// The kinds of coordinators, as FindCoordinator numbers them.
const (
	groupCoordinator int8 = iota
	transactionCoordinator
)

// coordinate sends a request to a coordinator, and retries a few times after
// retriable errors. code extracts the error code of a response.
func coordinate[R interface {
	kmsg.Response
	comparable
}](c *client, kind int8, key string, request kmsg.Request, code func(R) int16) (response R, result wire.Code) {
	var none R
	for attempt := 0; ; attempt++ {
		if c.coordinators[key] <= 0 {
			find := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: key, CoordinatorType: kind}
			if r := call[*kmsg.FindCoordinatorResponse](c, c.anyBroker(), find); r != nil {
				c.coordinators[key] = r.NodeID
			}
		}
		result = noResponse
		if response = call[R](c, c.coordinators[key], request); response != none {
			result = wire.Code(code(response))
		}
		if result != wire.ConcurrentTransactions {
			if !result.Retriable() {
				return response, result
			}
			delete(c.coordinators, key)
		}
		if attempt == 5 || !c.backOff(attempt) {
			return response, result
		}
	}
}

// fetch reads from a partition's leader. It names the topic by id, so that the
// response cannot be about another topic of the same name.
func (c *client) fetch(p partitionID, offset int64, isolation int8) *kmsg.FetchResponseTopicPartition {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.Partition, offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.Version, request.ReplicaID, request.IsolationLevel = 13, -1, isolation
	if p.topicID.IsZero() {
		request.Version = 12
	}
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, TopicID: p.topicID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	r := call[*kmsg.FetchResponse](c, c.leader(p.TopicPartition), request)
	if r == nil || len(r.Topics) == 0 || r.Topics[0].Partitions[0].ErrorCode != 0 {
		delete(c.leaders, p.TopicPartition)
		return nil
	}
	return &r.Topics[0].Partitions[0]
}

// earliest returns a partition's log start offset, or -1.
func (c *client) earliest(tp wire.TopicPartition) int64 {
	return c.listOffset(c.leader(tp), asConsumer, tp, earliestOffset)
}

// The arguments of listOffset.
const (
	asConsumer, asDebugger       = -1, -2
	latestOffset, earliestOffset = -1, -2
)

// listOffset returns an offset of a broker's log, or -1. Only asDebugger works with a follower.
func (c *client) listOffset(broker, as int32, tp wire.TopicPartition, which int64) int64 {
	r := call[*kmsg.ListOffsetsResponse](c, broker, &kmsg.ListOffsetsRequest{Version: 3, ReplicaID: as, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: tp.Partition, Timestamp: which}}}}})
	if r == nil || r.Topics[0].Partitions[0].ErrorCode != 0 {
		delete(c.leaders, tp)
		return -1
	}
	return r.Topics[0].Partitions[0].Offset
}
