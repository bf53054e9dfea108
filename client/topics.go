package client

import (
	"cmp"
	"context"
	"maps"
	"slices"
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

// maxMissing bounds how many missing topics a producer remembers.
const maxMissing = 1024

// topicGate holds back the first records of each topic until the topic exists and its route is
// known. With auto.create.topics.enable, the metadata request creates it. Later records cost one
// map lookup.
//
// One goroutine runs await for each topic with held records; Producer.Close waits for them.
// mu guards the held records. It is held while they are submitted, to preserve their order.
type topicGate struct {
	kafka   *kgo.Client
	senders []*sender
	limits  *batchLimits
	wait    time.Duration
	ready   atomic.Pointer[map[string]route] // copied on write
	// stopsAtLogin fails the held records if a broker rejects the login. With the settings
	// of a quick failover, kgo would repeat that login until the delivery timeout.
	stopsAtLogin bool
	// stopsAtMissing fails the held records of a missing topic, which kgo would retry without limit.
	stopsAtMissing bool

	mu struct {
		sync.Mutex
		waiting map[string][]*inFlightRecord
		missing map[string]bool // topics that were waited for in vain
		plain   map[string]bool // topics that have left the first sender
		idle    chan struct{}   // closed while nothing waits
	}
}

// route is how a topic's records are sent.
type route struct {
	sender *sender
	sizes  batchSizes
}

func newTopicGate(c *producerConfig, senders []*sender, limits *batchLimits, delivery time.Duration) *topicGate {
	n := &topicGate{kafka: senders[0].batches, senders: senders, limits: limits, wait: topicWait}
	n.stopsAtLogin = c.failoverTimeout > 0 || c.command != nil
	if c.command != nil {
		n.stopsAtMissing = !c.command.AwaitsTopic
		delivery = cmp.Or(delivery, c.command.TopicTimeout)
	}
	if delivery > 0 {
		n.wait = min(topicWait, delivery/2) // leaves kgo the time to name the cause
	}

	n.ready.Store(&map[string]route{})
	n.mu.waiting = map[string][]*inFlightRecord{}
	n.mu.missing = map[string]bool{}
	n.mu.plain = map[string]bool{}
	n.mu.idle = make(chan struct{})
	close(n.mu.idle)
	return n
}

// submit passes a record to its sender: immediately if the topic is ready, and otherwise
// once it is or the wait times out. It does not block.
func (n *topicGate) submit(ctx context.Context, s *inFlightRecord) {
	topic := s.kafka.Topic

	// A route that fallBack or move can end is used only under the lock.
	if r, ready := (*n.ready.Load())[topic]; ready && r.sender == n.fallback() {
		r.sender.produce(s, r.sizes)
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if r, ready := (*n.ready.Load())[topic]; ready {
		r.sender.produce(s, r.sizes)
		return
	}

	if begun := n.holdLocked(topic, s); !begun {
		go n.await(ctx, topic, n.mu.missing[topic], n.mu.plain[topic])
	}
}

// holdLocked holds back records, and reports whether a goroutine already releases those of their topic.
func (n *topicGate) holdLocked(topic string, records ...*inFlightRecord) (begun bool) {
	list, begun := n.mu.waiting[topic]
	if len(n.mu.waiting) == 0 {
		n.mu.idle = make(chan struct{})
	}
	n.mu.waiting[topic] = append(list, records...)
	return begun
}

// releaseLocked sends a topic's held records, or fails them.
func (n *topicGate) releaseLocked(topic string, r route, failure error) {
	for _, s := range n.mu.waiting[topic] {
		if failure != nil {
			r.sender.fail(s, failure)
			continue
		}
		r.sender.produce(s, r.sizes)
	}

	delete(n.mu.waiting, topic)
	if len(n.mu.waiting) == 0 {
		close(n.mu.idle)
	}
}

func (n *topicGate) await(ctx context.Context, topic string, wasMissing, plain bool) {
	senders := n.senders
	if plain {
		// The earlier records must reach the second sender first. Other topics may keep the first one busy.
		flushing, cancel := context.WithTimeout(ctx, n.wait)
		senders[0].flush(flushing)
		cancel()
		senders = senders[1:]
	}

	ctx, cancel := context.WithTimeout(ctx, n.wait)
	defer cancel()
	r := route{sender: senders[0]}
	ready := false
	metadata, missing, err := n.find(ctx, topic, wasMissing)
	if metadata != nil {
		settings := n.limits.load(ctx, topic, mayDescribeConfigs(metadata))
		r.sender, ready = chooseSender(ctx, senders, settings)
		n.limits.of(topic) // settles the limits if load has failed
	}
	r.sizes = r.sender.sizesOf(topic)

	var failure error
	switch {
	case n.stopsAtLogin && isRejectedLogin(err):
		failure = err
	case n.stopsAtMissing && missing:
		failure = kerr.UnknownTopicOrPartition
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.plain[topic] && !plain {
		go n.await(senders[0].ctx, topic, wasMissing, true) // fallBack was called meanwhile
		return
	}

	n.releaseLocked(topic, r, failure)
	if ready {
		n.setRouteLocked(topic, r)
	}
	if missing {
		if len(n.mu.missing) == maxMissing {
			clear(n.mu.missing)
		}
		n.mu.missing[topic] = true
	}
}

// move changes a topic's sender. It holds back new records until the earlier ones have completed.
func (n *topicGate) move(topic string, from, to *sender) {
	n.mu.Lock()
	if (*n.ready.Load())[topic].sender != from {
		n.mu.Unlock()
		return
	}
	n.dropRouteLocked(topic)
	n.holdLocked(topic)
	n.mu.Unlock()

	from.forget(topic)

	n.mu.Lock()
	defer n.mu.Unlock()
	r := route{sender: to, sizes: to.sizesOf(topic)}
	n.releaseLocked(topic, r, nil)
	n.setRouteLocked(topic, r)
}

func (n *topicGate) dropRouteLocked(topic string) {
	routes := maps.Clone(*n.ready.Load())
	delete(routes, topic)
	n.ready.Store(&routes)
}

func (n *topicGate) setRouteLocked(topic string, r route) {
	routes := maps.Clone(*n.ready.Load())
	routes[topic] = r
	n.ready.Store(&routes)
}

// prepare makes the requests that a topic's first record would wait for. It creates no topic.
func (n *topicGate) prepare(ctx context.Context, topic string) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, IncludeTopicAuthorizedOperations: true}
	resp, err := req.RequestWith(ctx, n.kafka)
	if err != nil || len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		return
	}

	// The first record repeats whatever fails here.
	var requests sync.WaitGroup
	requests.Go(func() { n.limits.load(ctx, topic, mayDescribeConfigs(&resp.Topics[0])) })
	requests.Go(func() { _, _, _ = n.kafka.ProducerID(ctx) })
	requests.Wait()
}

// fallback returns the sender without idempotence, or the only one.
func (n *topicGate) fallback() *sender { return n.senders[len(n.senders)-1] }

// senderOf returns the sender that takes a topic's records.
func (n *topicGate) senderOf(topic string) *sender {
	return cmp.Or((*n.ready.Load())[topic].sender, n.senders[0])
}

// fallBack sends a topic's later records without idempotence, if that is optional.
func (n *topicGate) fallBack(topic string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.senders) == 1 || n.mu.plain[topic] {
		return
	}

	n.mu.plain[topic] = true
	n.dropRouteLocked(topic)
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

// find polls the metadata until the topic and its leaders exist. It returns nil if the topic
// is missing, or immediately if no broker responds, because producing has its own retries.
// It does not wait a second time for a topic that was missing.
func (n *topicGate) find(ctx context.Context, topic string, wasMissing bool) (found *kmsg.MetadataResponseTopic, missing bool, _ error) {
	var seen time.Time
	for {
		req := kmsg.NewPtrMetadataRequest()
		req.AllowAutoTopicCreation = true
		req.IncludeTopicAuthorizedOperations = true
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		resp, err := req.RequestWith(ctx, n.kafka)
		if err != nil || len(resp.Topics) != 1 {
			return nil, missing, err
		}

		t := &resp.Topics[0]
		switch kerr.ErrorForCode(t.ErrorCode) {
		case nil:
			if seen.IsZero() {
				seen = time.Now()
			}
			leaderless := slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.ErrorCode == kerr.LeaderNotAvailable.Code
			})
			if !leaderless || time.Since(seen) > leaderWait {
				return t, false, nil
			}
		case kerr.UnknownTopicOrPartition:
			missing = true
			if wasMissing {
				return nil, true, nil
			}
		case kerr.LeaderNotAvailable: // it is being created
		default:
			return nil, false, nil
		}

		if !pacing.Sleep(ctx, 50*time.Millisecond) {
			return nil, missing, nil
		}
	}
}
