package simulation

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Seeds from firstShareSeed on add a share group that works through the first partition
// of eventsTopic.
const (
	firstShareSeed = 2_000_000_000
	shareGroup     = "workers"
	redelivery     = "redelivery"
)

var (
	sharedPartition = wire.TopicPartition{Topic: eventsTopic}
	statePartition  = wire.TopicPartition{Topic: "__share_group_state"}
)

//race:both divides its variants
func TestShareConsumers(t *testing.T) {
	s := readSettings(t)
	var total totals
	for i := range setting(t, "SHARE_SEEDS", 2, strconv.Atoi) {
		if !inThisRun(i == 0) {
			continue
		}
		runSeed(t, s, firstShareSeed+1+i, &total)
	}
}

// shares is what the share consumers have seen. It is nil in other seeds.
type shares struct {
	mu        sync.Mutex
	delivered map[int64]bool
	confirmed map[int64]time.Time // when an acceptance was first confirmed
}

func newShares(seed uint64) *shares {
	if seed < firstShareSeed {
		return nil
	}
	return &shares{delivered: map[int64]bool{}, confirmed: map[int64]time.Time{}}
}

func (s *shares) configure(properties map[string]string) {
	if s != nil {
		maps.Copy(properties, map[string]string{
			"inter.broker.protocol.version": "3.9", "group.coordinator.rebalance.protocols": "classic,share",
			"group.share.record.lock.duration.ms": "4000", "group.share.min.record.lock.duration.ms": "1000", "group.share.delivery.count.limit": "10",
			"share.coordinator.state.topic.prune.interval.ms": "7000",
		})
	}
}

// start creates the group at offset 0, and starts its members.
func (s *shares) start(ctx context.Context, w *world, rng *random, actors *sync.WaitGroup) {
	if s == nil {
		return
	}
	c := w.newClient(w.ctx, "share-setup", rng.fork())
	defer c.close()
	c.startShareGroup(eventsTopic)
	for i := range 3 {
		m := &shareMember{client: w.newClient(ctx, fmt.Sprint("worker", i), rng.fork())}
		actors.Go(func() {
			defer m.close()
			for m.idle(700 * time.Millisecond) {
				m.work(true)
			}
		})
	}
}

// startShareGroup creates the group at offset 0 of a topic's first partition.
func (c *client) startShareGroup(topic string) {
	c.eventually(func() error {
		request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: shareGroup, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}}
		r, code := coordinate(c, groupCoordinator, shareGroup, request, func(r *kmsg.AlterShareGroupOffsetsResponse) int16 { return r.ErrorCode })
		if code != wire.None {
			return code
		}
		return wire.Code(r.Topics[0].Partitions[0].ErrorCode).Err()
	})
}

type shareMember struct {
	*client
	epoch, sessionEpoch int32
	broker              int32 // of the session
}

// work fetches once and acknowledges. A careless member also releases records, lets
// locks expire and repeats its acknowledgements.
func (m *shareMember) work(careless bool) {
	heartbeat := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: shareGroup, MemberID: m.name, MemberEpoch: m.epoch, SubscribedTopicNames: []string{eventsTopic}}
	if r, code := coordinate(m.client, groupCoordinator, shareGroup, heartbeat, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode }); code == wire.None {
		m.epoch = r.MemberEpoch
	} else if !code.Retriable() {
		m.epoch = 0
	}
	if leader := m.leader(sharedPartition); leader != m.broker {
		m.broker, m.sessionEpoch = leader, 0
	}
	sent := time.Now()
	p := m.exchange(int32(1+m.rng.IntN(200)), nil)
	if p == nil || len(p.AcquiredRecords) == 0 {
		return
	}
	m.w.checkDelivery(m.broker, sent, p.AcquiredRecords)
	var acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	for _, r := range p.AcquiredRecords {
		for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
			kind := int8(1)
			if careless && m.rng.chance(0.1) {
				kind = 2
			}
			if !careless || m.rng.chance(0.95) {
				acks = append(acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{kind}})
			}
		}
	}
	if careless && m.rng.chance(0.2) {
		m.idle(6 * time.Second)
	}
	for again := len(acks) > 0; again && m.sessionEpoch > 0; again = careless && m.rng.chance(0.2) {
		if p := m.exchange(0, acks); p != nil && p.AcknowledgeErrorCode == 0 {
			m.w.shares.confirm(acks)
		}
	}
}

func (m *shareMember) exchange(records int32, acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) *kmsg.ShareFetchResponseTopicPartition {
	return m.shareFetch(sharedPartition, m.broker, &m.sessionEpoch, records, 500, acks)
}

// shareFetch returns nil after an error, and then starts a new session.
func (c *client) shareFetch(tp wire.TopicPartition, broker int32, session *int32, records, waitMillis int32,
	acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) *kmsg.ShareFetchResponseTopicPartition {
	r := call[*kmsg.ShareFetchResponse](c, broker, &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new(shareGroup), MemberID: &c.name, ShareSessionEpoch: *session, ShareAcquireMode: int8(c.rng.IntN(2)),
		MinBytes: 1, MaxWaitMillis: waitMillis, MaxBytes: 1 << 20, MaxRecords: records,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: c.w.tree.id(tp).topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}}}},
	})
	if r == nil || r.ErrorCode != 0 || r.Topics[0].Partitions[0].ErrorCode != 0 {
		*session = 0
		delete(c.leaders, tp)
		return nil
	}
	*session++
	p := &r.Topics[0].Partitions[0]
	c.w.history.detail(c.name, "ShareFetch on broker %d: %d acknowledgements: %v; locked %v", broker, len(acks), wire.Code(p.AcknowledgeErrorCode), p.AcquiredRecords)
	return p
}

func (s *shares) confirm(acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range acks {
		if a.AcknowledgeTypes[0] == 1 && s.confirmed[a.FirstOffset].IsZero() {
			s.confirmed[a.FirstOffset] = time.Now()
		}
	}
}

// sharesIntact reports whether no fault has been allowed to lose the records or their state.
func (w *world) sharesIntact() (intact bool) {
	w.audit(func(a audit) { intact = !a.damaged(sharedPartition) && !a.damaged(statePartition) })
	return intact
}

// checkDelivery checks that no broker returns a record whose acceptance was confirmed.
func (w *world) checkDelivery(broker int32, sent time.Time, locked []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	bound := w.sharesIntact()
	w.shares.mu.Lock()
	defer w.shares.mu.Unlock()
	for _, r := range locked {
		for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
			w.shares.delivered[offset] = true
			if at := w.shares.confirmed[offset]; bound && !at.IsZero() && at.Before(sent) {
				w.history.violate(redelivery, "broker %d delivers offset %d %v after its acceptance was confirmed", broker, offset, time.Since(at))
				return
			}
		}
	}
}

// groupsDestroyed reports whether a fault has destroyed the last copy of a group coordinator's records.
func (a audit) groupsDestroyed() bool {
	return len(a.accountLocked(a.tree.id(offsetsPartition)).destroyed) > 0
}

// verify drains the partition, and checks that every committed record has been delivered, and no aborted one.
func (s *shares) verify(c *client) {
	if s == nil || !c.w.sharesIntact() {
		return
	}
	var forgotten bool // the group was created again
	if c.w.audit(func(a audit) { forgotten = a.groupsDestroyed() }); forgotten {
		return
	}
	m := &shareMember{client: c}
	c.eventually(func() error {
		served, err := c.readAll(c.w.tree.id(sharedPartition), readCommitted)
		for range 10 {
			m.work(false)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, e := range served.log {
			_, isCommitted := served.visible.at(e.offset)
			if e.id != 0 && s.delivered[e.offset] != isCommitted {
				return fmt.Errorf("offset %d of %v is delivered to the share group: %t, want %t", e.offset, sharedPartition, !isCommitted, isCommitted)
			}
		}
		return err
	})
}
