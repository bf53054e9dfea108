package replica

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// alterBackoff is the first delay after the controller has failed to respond (Kafka's
	// DefaultAlterPartitionManager).
	alterBackoff = 50 * time.Millisecond
	// maxAlterBackoff bounds the backoff, and so the delay after a controller failover.
	maxAlterBackoff = 400 * time.Millisecond
	// recheckDelay is the delay before a rejected change is proposed again.
	recheckDelay = 250 * time.Millisecond
)

// isrChanges sends the ISR changes that this broker's leaders propose to the
// controller. Below inter-broker protocol version 2.7-IV2 it writes the state znodes
// instead. It has one goroutine and at most one request in flight.
type isrChanges struct {
	m     *Manager
	apply func(ctx context.Context, list []*isrChange) (left []*isrChange, err error)
	wake  wakeup.Signal
	mu    struct {
		sync.Mutex
		queue   []*isrChange
		recheck map[*Partition]struct{}
		timer   *time.Timer
		due     time.Time // of the timer: an earlier wakeup must not end the backoff
	}
	failing bool // owned by the goroutine
}

func newISRChanges(m *Manager) *isrChanges {
	q := &isrChanges{m: m, wake: wakeup.NewSignal()}
	q.mu.recheck = map[*Partition]struct{}{}
	q.apply = q.send
	if m.cluster.IBP < config.V2_7IV2 {
		d := &directISR{m: m}
		q.apply = d.write
		m.work.Go(func() { d.run(m.ctx) })
	}
	return q
}

// submit queues c, unless it is nil.
func (m *Manager) submit(c *isrChange) {
	if c == nil {
		return
	}
	q := m.isr
	q.mu.Lock()
	q.mu.queue = append(q.mu.queue, c)
	q.mu.Unlock()
	q.signal()
}

func (q *isrChanges) signal() {
	q.wake.Wake()
}

// scheduleRecheck schedules another attempt to expand p's ISR.
func (q *isrChanges) scheduleRecheck(p *Partition) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.recheck[p] = struct{}{}
	if q.mu.timer == nil {
		q.mu.due = time.Now().Add(recheckDelay)
		q.mu.timer = time.AfterFunc(recheckDelay, q.signal)
	}
}

func (q *isrChanges) take() (list []*isrChange, recheck []*Partition) {
	q.mu.Lock()
	defer q.mu.Unlock()
	list, q.mu.queue = q.mu.queue, nil
	if q.mu.timer != nil && !time.Now().Before(q.mu.due) {
		for p := range q.mu.recheck {
			recheck = append(recheck, p)
		}
		clear(q.mu.recheck)
		q.mu.timer.Stop()
		q.mu.timer = nil
	}
	return list, recheck
}

// run submits the queued ISR changes, many in one request, until ctx ends. A change whose outcome is
// unknown may have been committed, so run never reverts it (invariant 7). It repeats the change with
// backoff until there is a result, or until the controller has assigned a new state.
func (q *isrChanges) run(ctx context.Context) {
	defer func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.mu.timer != nil {
			q.mu.timer.Stop()
		}
	}()

	var list []*isrChange
	backoff := alterBackoff
	for {
		if len(list) == 0 {
			backoff = alterBackoff
			select {
			case <-q.wake:
			case <-ctx.Done():
				return
			}
		}

		// A change is no longer current once the controller has assigned a new state to its partition.
		// It is based on the old state, so it is not sent.
		more, recheck := q.take()
		list = slices.DeleteFunc(append(list, more...), func(c *isrChange) bool { return !c.current() })
		for _, p := range recheck {
			p.expandISR()
		}
		if len(list) == 0 {
			continue
		}

		left, err := q.apply(ctx, list)
		if ctx.Err() != nil {
			return
		}
		q.logResult(err)

		if list = left; err != nil || len(left) > 0 {
			if !pacing.Sleep(ctx, backoff) {
				return
			}
			backoff = pacing.Double(backoff, maxAlterBackoff)
		}
	}
}

func (q *isrChanges) logResult(err error) {
	switch {
	case err != nil && !q.failing:
		q.m.o.Logger.Warn("ISR update failed; retrying with backoff", "err", err)
	case err == nil && q.failing:
		q.m.o.Logger.Info("ISR updates resumed")
	}
	q.failing = err != nil
}

// maxAlterVersion is the newest AlterPartition version this broker sends.
const maxAlterVersion = 3

// send sends one AlterPartition request (KIP-497) and returns the changes to retry. Those are all of them
// if the request fails as a whole, and otherwise the ones without a conclusive result.
//
// A conclusive result need not be a success. handleResult also ends a change that the controller has rejected, or
// that was based on stale state.
func (q *isrChanges) send(ctx context.Context, list []*isrChange) ([]*isrChange, error) {
	maxVersion := int16(maxAlterVersion)
	for _, c := range list {
		if c.topicID.IsZero() || q.m.cluster.IBP < config.V2_8IV0 {
			maxVersion = 1 // later versions name topics by id
		}
	}

	resp, err := q.m.cluster.AlterPartition(ctx, maxVersion, func(version int16) *kmsg.AlterPartitionRequest {
		return alterRequest(q.m.o.BrokerID, q.m.brokerEpoch(), version, list)
	})
	if err != nil {
		return list, err
	}
	if code := wire.Code(resp.ErrorCode); code != wire.None {
		return list, fmt.Errorf("controller rejected AlterPartition: %w", code)
	}

	// From version 2 on, the response names a topic only by its id.
	type key struct {
		topic string
		id    wire.UUID
		index int32
	}
	found := map[key]*kmsg.AlterPartitionResponseTopicPartition{}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			k := key{topic: t.Topic, index: t.Partitions[j].Partition}
			if resp.Version >= 2 {
				k = key{id: t.TopidID, index: k.index}
			}
			found[k] = &t.Partitions[j]
		}
	}

	// A change that the response omits has an unknown outcome, so it stays pending (invariant 7).
	var left []*isrChange
	for _, c := range list {
		k := key{topic: c.p.Topic, index: c.p.Index}
		if resp.Version >= 2 {
			k = key{id: c.topicID, index: c.p.Index}
		}
		if r := found[k]; r == nil {
			left, err = append(left, c), fmt.Errorf("%s is missing from the AlterPartition response", c.p.TopicPartition)
		} else if !q.handleResult(c, r) {
			left, err = append(left, c), fmt.Errorf("%s: %w", c.p.TopicPartition, wire.Code(r.ErrorCode))
		}
	}
	return left, err
}

// handleResult handles the controller's result for one change, and returns false if
// the change must be retried (Partition.handleAlterPartitionError).
func (q *isrChanges) handleResult(c *isrChange, r *kmsg.AlterPartitionResponseTopicPartition) bool {
	code := wire.Code(r.ErrorCode)
	switch code {
	case wire.None:
		c.done(r.LeaderEpoch, r.PartitionEpoch, r.ISR, wire.Int32sIn(&r.UnknownTags, wire.EligibleTag)...)
		return true
	case wire.UnknownTopicOrPartition, wire.UnknownTopicID, wire.FencedLeaderEpoch, wire.InvalidUpdateVersion, wire.NewLeaderElected:
		// The current state is unknown, so the maximal ISR applies until the next LeaderAndIsr
		// request.
		q.m.events.Count("ISR change was based on stale state; waiting for the controller", []any{"code", code},
			"partition", c.p.TopicPartition.String(), "isr", c.isr)
		return true
	case wire.OperationNotAttempted, wire.IneligibleReplica, wire.InvalidRequest:
		// The change is proposed again for as long as a follower is ineligible, as on a full disk.
		if logged := c.p.rejectedVersion.Swap(new(c.version)); logged == nil || *logged != c.version {
			q.m.events.Count("controller rejected ISR change", []any{"code", code}, "partition", c.p.TopicPartition.String(), "isr", c.isr)
		}
		c.rejected()
		return true
	}
	return false
}

func alterRequest(broker int32, epoch int64, version int16, list []*isrChange) *kmsg.AlterPartitionRequest {
	r := kmsg.NewPtrAlterPartitionRequest()
	r.SetVersion(version)
	r.BrokerID, r.BrokerEpoch = broker, epoch

	topics := map[string]int{}
	for _, c := range list {
		i, ok := topics[c.p.Topic]
		if !ok {
			i = len(r.Topics)
			topics[c.p.Topic] = i
			t := kmsg.NewAlterPartitionRequestTopic()
			t.Topic, t.TopicID = c.p.Topic, c.topicID
			r.Topics = append(r.Topics, t)
		}

		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.Partition, p.LeaderEpoch, p.PartitionEpoch = c.p.Index, c.leaderEpoch, c.version
		if c.minISR > 1 {
			wire.SetInt32s(&p.UnknownTags, wire.MinISRTag, c.minISR)
		}
		if version < 3 {
			p.NewISR = c.isr
		}
		for _, id := range c.isr {
			if version >= 3 { // in ZooKeeper mode, leaders do not know other brokers' epochs
				p.NewEpochISR = append(p.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: -1})
			}
		}
		r.Topics[i].Partitions = append(r.Topics[i].Partitions, p)
	}
	return r
}
