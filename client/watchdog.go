package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config/delivery"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// quietWait is how long a command waits for an acknowledgement before it says why.
const quietWait = 3 * time.Second

var errNoResponse = errors.New("a broker does not respond")

// watchdog applies the timeouts of a command's delivery.Policy. kgo retries that producer's records
// without limit, and so never says why they wait. The watchdog asks the brokers instead.
//
// One goroutine runs run, and at most one more runs inspect. Producer.Close waits for both.
type watchdog struct {
	producer *Producer
	policy   *delivery.Policy
	running  sync.WaitGroup

	inspecting     atomic.Bool
	cause          atomic.Pointer[error] // what the latest inspection found; nil: nothing
	throttledUntil atomic.Pointer[time.Time]
	found          atomic.Bool  // a record has got a partition
	lastPartition  atomic.Int32 // the highest that has had a record
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (w *watchdog) OnBrokerThrottle(_ kgo.BrokerMetadata, interval time.Duration, _ bool) {
	until := time.Now().Add(interval)
	if earlier := w.throttledUntil.Load(); earlier == nil || earlier.Before(until) {
		w.throttledUntil.Store(&until)
	}
}

func (w *watchdog) isThrottled() bool {
	until := w.throttledUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// OnProduceRecordPartitioned implements kgo.HookProduceRecordPartitioned.
func (w *watchdog) OnProduceRecordPartitioned(r *kgo.Record, _ int32) {
	if !w.found.Load() {
		w.found.Store(true)
	}
	if r.Partition > w.lastPartition.Load() {
		w.lastPartition.Store(r.Partition)
	}
}

// run counts its own checks and not the time, so that a suspended command does not fail when it resumes.
func (w *watchdog) run(ctx context.Context) {
	var (
		before progress
		stuck  time.Duration // how long the oldest record has been the same
		silent time.Duration // how long no record has been acknowledged
		warned bool
	)
	linger := w.producer.config.batchTime

	for pacing.Sleep(ctx, checkInterval) {
		now := w.producer.pending.progress()
		excused := before.oldest == 0 || now.oldest == 0 || w.isThrottled()
		stuck += checkInterval
		silent += checkInterval
		if excused || now.oldest != before.oldest {
			stuck = 0
			warned = false
			w.cause.Store(nil)
		}
		if excused || now.sent != before.sent {
			silent = 0
		}
		before = now

		if stuck > linger && stuck%stallTime == 0 {
			w.startInspection(ctx)
		}
		if cause := w.cause.Load(); cause != nil && !warned && stuck >= linger+quietWait {
			warned = true
			w.policy.OnWaiting(*cause)
		}

		timeout := w.policy.Timeout
		if !w.found.Load() {
			timeout = cmp.Or(w.policy.TopicTimeout, timeout)
		}
		if timeout > 0 && silent-linger >= timeout {
			w.failQueue(w.timeoutError(timeout))
			silent = 0
		}
	}
}

func (w *watchdog) timeoutError(timeout time.Duration) error {
	if cause := w.cause.Load(); cause != nil {
		return fmt.Errorf("no record was acknowledged for %v: %w", timeout, *cause)
	}
	return fmt.Errorf("%w for %v", delivery.ErrUnacknowledged, timeout)
}

func (w *watchdog) failQueue(err error) {
	w.producer.pending.expireAll(err)
	for _, s := range w.producer.senders {
		for _, kafka := range s.clients() {
			kafka.UnsafeAbortBufferedRecords() // kgo then begins a new epoch, so it reuses no sequence number
		}
	}
}

func (w *watchdog) startInspection(ctx context.Context) {
	if w.producer.senders[0].idempotent {
		w.producer.probe.start(ctx, 0)
	}
	if !w.inspecting.CompareAndSwap(false, true) {
		return
	}

	w.running.Go(func() {
		defer w.inspecting.Store(false)
		if cause := w.inspect(ctx); cause != nil {
			w.cause.Store(&cause)
		} else {
			w.cause.Store(nil)
		}
	})
}

// inspect returns what the topic's metadata shows to be wrong, or nil.
func (w *watchdog) inspect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, topicWait)
	defer cancel()

	last := w.lastPartition.Load() // before the request, which may precede the addition of a partition
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &w.policy.Topic}}}
	resp, err := req.RequestWith(ctx, w.producer.kafka)
	switch {
	case ctx.Err() != nil:
		return errNoResponse
	case err != nil || len(resp.Topics) != 1:
		return err
	case resp.Topics[0].ErrorCode != 0:
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}

	partitions := resp.Topics[0].Partitions
	if len(partitions) > 0 && int(last) >= len(partitions) {
		w.dropPartitions(ctx, fmt.Errorf("the topic no longer has partition %d", last))
		return nil
	}

	var cause error
	for _, p := range partitions {
		if p.Leader < 0 {
			return fmt.Errorf("partition %d has no leader", p.Partition)
		}
		if len(p.ISR) < len(p.Replicas) {
			cause = fmt.Errorf("partition %d has %d of %d replicas in sync, so a broker may be down or min.insync.replicas unmet",
				p.Partition, len(p.ISR), len(p.Replicas))
		}
	}
	return cause
}

// dropPartitions fails the records that wait for the partitions which a recreated topic lacks.
// Only a sender without idempotence can make kgo forget those; see Producer.changeSender.
func (w *watchdog) dropPartitions(ctx context.Context, cause error) {
	p := w.producer
	current := p.topics.senderOf(w.policy.Topic)
	p.topics.fallBack(w.policy.Topic)

	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	current.flush(ctx) // sends the records of the other partitions

	w.lastPartition.Store(0)
	if p.topics.fallback().idempotent {
		w.failQueue(cause)
		return
	}
	for _, kafka := range current.clients() {
		kafka.PurgeTopicsFromProducing(w.policy.Topic)
	}
}
