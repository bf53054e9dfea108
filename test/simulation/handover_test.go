package simulation

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// unreplicatedTopic has one replica of each partition, so its leaders stop without a handover.
const unreplicatedTopic = "unreplicated"

// TestCleanStopsDuplicateNothing restarts each broker and gives it back its leaderships, under producers that are not
// idempotent and retry whatever is not acknowledged. In the instrumented build, fsyncs are slow too.
//
//race:off repeats one scenario with several seeds
func TestCleanStopsDuplicateNothing(t *testing.T) {
	seeds := uint64(3)
	if durableLocks {
		seeds = 20
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onNewClusterWith(t, seed, defaultFsync(), func(c *client, rng *random) error {
				if durableLocks {
					c.w.delayFsyncs(pick(rng, 3*time.Millisecond, 50*time.Millisecond))
				}
				return restartUnderPlainProducers(c, rng)
			})
		})
	}
}

func (w *world) delayFsyncs(delay time.Duration) {
	w.history.add("setup", "each fsync takes %v", delay)
	for _, m := range w.machines {
		m.slow.Store(&slowness{time.Now().Add(time.Hour), func(op vfs.Op) time.Duration {
			if op == vfs.OpSync || op == vfs.OpSyncDir {
				return delay
			}
			return 0
		}})
	}
}

func restartUnderPlainProducers(c *client, rng *random) error {
	w := c.w
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: unreplicatedTopic, NumPartitions: int32(len(w.machines)), ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("-1")}},
	}
	create := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 3000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	call[*kmsg.CreateTopicsResponse](c, w.tree.controller(), create)
	wait(w.ctx, 2*time.Second)

	var producers []*plainProducer
	for _, p := range w.tree.partitions() {
		if p.Topic == eventsTopic || p.Topic == unreplicatedTopic {
			producers = append(producers, &plainProducer{to: p.partitionID, acks: pick[int16](rng, -1, -1, 1)})
		}
	}
	if want := eventsPartitions + len(w.machines); len(producers) != want {
		return fmt.Errorf("partitions to write to = %d, want %d", len(producers), want)
	}

	// A preferred election truncates what was acknowledged with acks=1 and not replicated, as in Kafka.
	beside := func(acksOne bool, work func()) {
		ctx, stop := context.WithCancel(w.ctx)
		var sending sync.WaitGroup
		for _, p := range producers {
			if p.acks == -1 || acksOne {
				sender := w.newClient(w.ctx, "plain", rng.fork())
				sending.Go(func() { p.run(ctx, sender) })
			}
		}
		wait(w.ctx, rng.between(50*time.Millisecond, 100*time.Millisecond))
		work()
		stop()
		sending.Wait()
	}
	for _, m := range w.machines {
		beside(true, func() {
			w.history.add("fault", "shut down %s", m.name)
			process := m.current()
			process.terminate()
			<-process.exited
		})
		c.eventually(c.healthy)
		beside(false, func() { electPreferred(c) })
		c.eventually(c.healthy)
	}

	for _, p := range producers {
		c.eventually(func() error { return p.check(c) })
	}
	return nil
}

// plainProducer writes the numbers from 1 on to one partition, without idempotence.
type plainProducer struct {
	to           partitionID
	acks         int16
	acknowledged int
}

// run sends until ctx has ended and the last number is acknowledged.
func (p *plainProducer) run(ctx context.Context, c *client) {
	defer c.close()
	for ctx.Err() == nil && c.eventually(func() error { return p.sendNext(c) }) {
		p.acknowledged++
	}
}

func (p *plainProducer) sendNext(c *client) error {
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	b.Append(time.Now().UnixMilli(), nil, nil, record.Header{Key: "id", Value: []byte(strconv.Itoa(p.acknowledged + 1))})
	batch, err := b.Build()
	c.w.must(err)

	request := &kmsg.ProduceRequest{Version: 9, Acks: p.acks, TimeoutMillis: 3000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: p.to.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.to.Partition, Records: batch}}}}}
	code := noResponse
	if r := call[*kmsg.ProduceResponse](c, c.leader(p.to.TopicPartition), request); r != nil {
		code = wire.Code(r.Topics[0].Partitions[0].ErrorCode)
	}
	if code != wire.None {
		c.w.history.add(c.name, "number %d to %v: %v", p.acknowledged+1, p.to, code)
		delete(c.leaders, p.to.TopicPartition)
	}
	return code.Err()
}

// check requires that the partition has each acknowledged number once, in order.
func (p *plainProducer) check(c *client) error {
	served, err := c.readAll(p.to, readUncommitted)
	if err != nil {
		return err
	}
	for i, e := range served.log {
		if e.id != i+1 {
			return fmt.Errorf("number at offset %d of %v with acks=%d = %d, want %d", e.offset, p.to, p.acks, e.id, i+1)
		}
	}
	if len(served.log) != p.acknowledged {
		return fmt.Errorf("records of %v with acks=%d = %d, want %d", p.to, p.acks, len(served.log), p.acknowledged)
	}
	return nil
}
