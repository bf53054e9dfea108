package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicWait is how long a topic's first records wait for it to be created and to get
// leaders. Java's producers wait max.block.ms.
const topicWait = 10 * time.Second

// topicGate holds back the first records of each topic until the topic exists. With
// auto.create.topics.enable, the metadata request creates it. Later records cost one
// map lookup.
//
// mu guards the held records. It is held while they are submitted, to preserve their
// order.
type topicGate struct {
	kafka  *kgo.Client
	limits *batchLimits // loaded before a topic is ready; nil without transactions
	// ready is a copy-on-write map of the topics that exist. The value is true once a
	// record was acknowledged, which proves that kgo knows the topic too.
	ready atomic.Pointer[map[string]bool]

	mu struct {
		sync.Mutex
		waiting map[string][]func() // submits each held record
		idle    chan struct{}       // closed while nothing waits
	}
}

func newTopicGate(kafka *kgo.Client, limits *batchLimits) *topicGate {
	n := &topicGate{kafka: kafka, limits: limits}
	n.ready.Store(&map[string]bool{})
	n.mu.waiting = map[string][]func(){}
	n.mu.idle = make(chan struct{})
	close(n.mu.idle)
	return n
}

func (n *topicGate) isReady(topic string) (ready, acked bool) {
	acked, ready = (*n.ready.Load())[topic]
	return ready, acked
}

// markAcked records that a record of the topic was acknowledged.
func (n *topicGate) markAcked(topic string) {
	if _, acked := n.isReady(topic); !acked {
		n.mu.Lock()
		n.addLocked(topic, true)
		n.mu.Unlock()
	}
}

// whenReady calls submit immediately if the topic exists. Otherwise another goroutine
// calls it once the topic exists or the wait times out.
func (n *topicGate) whenReady(ctx context.Context, topic string, submit func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if ready, _ := n.isReady(topic); ready {
		submit()
		return
	}
	list, begun := n.mu.waiting[topic]
	if len(n.mu.waiting) == 0 {
		n.mu.idle = make(chan struct{})
	}
	n.mu.waiting[topic] = append(list, submit)
	if !begun {
		go n.await(ctx, topic)
	}
}

func (n *topicGate) await(ctx context.Context, topic string) {
	there := n.exists(ctx, topic)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, submit := range n.mu.waiting[topic] {
		submit()
	}
	delete(n.mu.waiting, topic)
	if there {
		n.addLocked(topic, false)
	}
	if len(n.mu.waiting) == 0 {
		close(n.mu.idle)
	}
}

func (n *topicGate) addLocked(topic string, acked bool) {
	ready := map[string]bool{topic: acked}
	for t, p := range *n.ready.Load() {
		ready[t] = ready[t] || p
	}
	n.ready.Store(&ready)
}

// wait is a blocking whenReady.
func (n *topicGate) wait(ctx context.Context, topic string) {
	if ready, _ := n.isReady(topic); ready || !n.exists(ctx, topic) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addLocked(topic, false)
}

// drained returns when nothing is held back, or with ctx's error.
func (n *topicGate) drained(ctx context.Context) error {
	n.mu.Lock()
	idle := n.mu.idle
	n.mu.Unlock()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// leaderWait is how long an existing topic may lack leaders before its records are
// submitted anyway. Producing has its own retries.
const leaderWait = time.Second

// exists polls the metadata until the topic and its leaders exist. If no broker
// responds it gives up immediately, because producing has its own retries.
func (n *topicGate) exists(ctx context.Context, topic string) (found bool) {
	ctx, cancel := context.WithTimeout(ctx, topicWait)
	defer cancel()
	defer func() {
		if found && n.limits != nil {
			n.limits.load(ctx, n.kafka, topic)
		}
	}()
	var seen time.Time
	for {
		req := kmsg.NewPtrMetadataRequest()
		req.AllowAutoTopicCreation = true
		one := kmsg.NewMetadataRequestTopic()
		one.Topic = kmsg.StringPtr(topic)
		req.Topics = append(req.Topics, one)
		resp, err := req.RequestWith(ctx, n.kafka)
		if err != nil || len(resp.Topics) != 1 {
			return false
		}
		code := resp.Topics[0].ErrorCode
		if code == 0 && seen.IsZero() {
			seen = time.Now()
		}
		if !seen.IsZero() && time.Since(seen) > leaderWait {
			return true
		}
		for _, p := range resp.Topics[0].Partitions {
			code = max(code, p.ErrorCode)
		}
		switch kerr.ErrorForCode(code) {
		case nil:
			return true
		case kerr.UnknownTopicOrPartition, kerr.LeaderNotAvailable:
		default:
			return false
		}
		if !pacing.Sleep(ctx, 50*time.Millisecond) {
			return false
		}
	}
}
