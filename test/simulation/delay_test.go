package simulation

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// queueDelay is long enough for a job to be compacted or to leave the local disk while it waits.
	queueDelay = 12 * time.Second
	earlyJob   = "delay"
)

// A group with a delay reads a tiered and a compacted topic. Both get transactions, their leaders
// are killed and shut down, and one broker's clock is wrong.
//
//race:both divides its variants
func TestADelayedQueueIsNeverEarlyAndDeliversEveryJob(t *testing.T) {
	for seed := range uint64(setting(t, "DELAY_SEEDS", 2, strconv.Atoi)) {
		if !inThisRun(seed == 0) {
			continue
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onIdleCluster(t, firstTierSeed+seed, func(c *client) error { return runDelayedQueue(c, seed%2 == 0) })
		})
	}
}

func runDelayedQueue(c *client, clockIsAhead bool) error {
	w, topics := c.w, []string{eventsTopic, compactedTopic}
	setUpDelayedQueue(c, topics)

	skew := c.rng.between(time.Second, 5*time.Second)
	if !clockIsAhead {
		skew *= -4 // beyond the delay in some seeds
	}
	_, replicas := w.replicasOf(pick(c.rng, topics...))
	wrong := replicas[c.rng.IntN(2)]
	w.history.add("fault", "the clock of %s is off by %v", wrong.name, brief(skew))
	wrong.jump.Store(&clockJump{time.Now().Add(24 * time.Hour), skew})

	working, stopWorkers := context.WithCancel(w.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stopWorkers()
	var workers []*delayedWorker
	for _, topic := range topics {
		worker := &delayedWorker{client: w.newClient(working, "worker-"+topic, c.rng.fork()), tp: wire.TopicPartition{Topic: topic}}
		worker.ahead = map[int32]time.Duration{int32(wrong.host): max(0, skew)}
		workers = append(workers, worker)
		running.Go(worker.run)
	}

	produceThroughLeaderChanges(c, topics)
	c.eventually(c.healthy)
	wait(w.ctx, 2*transactionTimeout) // until none is open
	for _, worker := range workers {
		c.eventually(func() error { return worker.checkAllCame(c) })
	}
	return checkDelayCoverage(c)
}

func setUpDelayedQueue(c *client, topics []string) {
	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: config.ShareDelayKey, Value: new(fmt.Sprint(queueDelay.Milliseconds()))},
			{Name: "share.isolation.level", Value: new("read_committed")},
		},
	}}}
	c.eventually(func() error {
		code := func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode }
		return administer(c, c.anyBroker(), "configure the group", request, code).Err()
	})

	for _, topic := range topics {
		c.eventually(func() error { return c.setConfig(topic, "message.timestamp.type", "LogAppendTime").Err() })
		c.startShareGroup(topic)
	}
	wait(c.ctx, time.Second) // until every broker has the configs
}

func produceThroughLeaderChanges(c *client, topics []string) {
	w := c.w
	ctx, stop := context.WithCancel(w.ctx)
	var producers sync.WaitGroup
	defer producers.Wait()
	defer stop()
	for i, workload := range []func(*client){idempotentProducer(topics...), idempotentProducer(topics...), transactionalProducer, transactionalProducer} {
		producer := w.newClient(ctx, fmt.Sprint("producer", i), c.rng.fork())
		producers.Go(func() {
			defer producer.close()
			workload(producer)
		})
	}

	for range 4 {
		wait(ctx, c.rng.between(3*time.Second, queueDelay))
		_, replicas := w.replicasOf(pick(c.rng, topics...))
		if leader := replicas[0]; c.rng.chance(0.5) {
			w.history.add("fault", "kill %s", leader.name)
			leader.current().exit(2 * time.Second)
		} else {
			w.shutDown(leader)
			w.startUp(leader)
		}
		wait(ctx, 3*time.Second)
		c.eventually(c.healthy)
	}
}

// checkDelayCoverage fails a seed in which nothing was tiered or compacted.
func checkDelayCoverage(c *client) error {
	if _, segments := c.w.remote.catalog(c.w.tree.id(sharedPartition)); len(segments) == 0 {
		return fmt.Errorf("%v has no remote segment", sharedPartition)
	}

	served, err := c.readAll(c.w.tree.id(wire.TopicPartition{Topic: compactedTopic}), readUncommitted)
	if n := len(served.log); err == nil && (n == 0 || served.log[n-1].offset < int64(n)) {
		return fmt.Errorf("%s was not compacted", compactedTopic)
	}
	return err
}

// delayedWorker accepts every job of one partition.
type delayedWorker struct {
	*client
	tp        wire.TopicPartition
	ahead     map[int32]time.Duration // by how much a broker's clock is
	delivered sync.Map                // offsets
}

func (d *delayedWorker) run() {
	defer d.close()
	var broker, session int32
	var acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	for d.ctx.Err() == nil {
		if leader := d.leader(d.tp); leader != broker {
			broker, session, acks = leader, 0, nil
		}
		p := d.shareFetch(d.tp, broker, &session, int32(1+d.rng.IntN(20)), 3000, acks)
		acks = nil
		if p == nil {
			d.backOff(2)
			continue
		}

		for _, r := range p.AcquiredRecords {
			d.checkAges(broker, p.Records, r.FirstOffset, r.LastOffset)
			acks = append(acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: r.FirstOffset, LastOffset: r.LastOffset, AcknowledgeTypes: []int8{1},
			})
		}
	}
}

// checkAges relies on right append times: the simulation's wrong clock is only the one that judges them.
func (d *delayedWorker) checkAges(broker int32, records []byte, first, last int64) {
	for split := record.Split(records); split.Next(); {
		b := split.Batch()
		for offset := max(first, b.BaseOffset()); offset <= min(last, b.LastOffset()); offset++ {
			_, isRepeat := d.delivered.Swap(offset, true)
			age, least := time.Since(time.UnixMilli(b.MaxTimestamp())), queueDelay-d.ahead[broker]
			if age < least && !isRepeat {
				d.w.history.violate(earlyJob, "broker %d delivers offset %d of %v after %v, want at least %v", broker, offset, d.tp, age, least)
			}
		}
	}
}

// checkAllCame compares the deliveries with what the log has kept.
func (d *delayedWorker) checkAllCame(c *client) error {
	served, err := c.readAll(c.w.tree.id(d.tp), readCommitted)
	if err != nil {
		return err
	}

	for _, e := range served.log {
		_, came := d.delivered.Load(e.offset)
		_, want := served.visible.at(e.offset)
		if came != want {
			return fmt.Errorf("offset %d of %v is delivered: %t, want %t", e.offset, d.tp, came, want)
		}
	}
	return nil
}
