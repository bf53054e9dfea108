//go:build release

package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	racks              = 3
	partitionsPerTopic = 100
	rackRoundTrip      = 2 * time.Millisecond
)

// TestGrowthTo99Brokers is the comparison by brokers of TestGrowth, with as many as the simulation has addresses for.
//
//tier:release runs 99 brokers
func TestGrowthTo99Brokers(t *testing.T) {
	brokers := largeBrokers(t)
	comparison{"brokers", byBrokers, max(leastSizes[byBrokers]+1, brokers/4), brokers, near}.run(t)
}

func largeBrokers(t *testing.T) int {
	const least, most = 6, int(zookeeperHost) - 1
	brokers := setting(t, "BROKERS", most, strconv.Atoi)
	if brokers < least || brokers > most {
		t.Fatalf("BARNABAS_SIMULATION_BROKERS = %d, want %d to %d", brokers, least, most)
	}
	return brokers
}

// TestALargeClusterLosesARackAndNoRecord writes to every partition before, while and after the
// controller's rack loses power for good. The other racks must serve all that was acknowledged.
//
//tier:release runs 99 brokers
func TestALargeClusterLosesARackAndNoRecord(t *testing.T) {
	partitions := setting(t, "PARTITIONS", 20_000, strconv.Atoi)
	if partitions < 1 {
		t.Fatalf("BARNABAS_SIMULATION_PARTITIONS = %d, want at least 1", partitions)
	}

	cluster := largeCluster{brokers: largeBrokers(t), roundTrip: rackRoundTrip, configure: func(id host, properties map[string]string) {
		properties["broker.rack"] = fmt.Sprint("rack-", rackOf(int32(id)))
	}}
	cluster.run(t, func(s site) error {
		r := &rackLoss{site: s}
		for _, stage := range []struct {
			name string
			run  func() error
		}{
			{"create the topics", func() error { return r.createTopics(partitions) }},
			{"write before the loss", r.writeEverywhere},
			{"write during the loss", r.writeDuringLoss},
			{"fail over", func() error { return s.await(func() error { return s.w.inSyncWithout(r.lost...) }) }},
			{"write after the loss", r.writeEverywhere},
			{"read", r.readEverything},
		} {
			began := time.Now()
			if err := stage.run(); err != nil {
				return fmt.Errorf("%s: %w", stage.name, err)
			}
			t.Logf("%s: %v of virtual time; %d records acknowledged so far", stage.name, brief(time.Since(began)), s.w.totals.records.Load())
		}
		return nil
	})
}

func rackOf(broker int32) int32 { return broker % racks }

// rackLoss is one run of the test.
type rackLoss struct {
	site
	// shares has the partitions by their first leader. One client writes to each share, and so needs few connections.
	shares [][]partitionID
	lost   []int32
}

func (r *rackLoss) createTopics(partitions int) error {
	var topics []kmsg.CreateTopicsRequestTopic
	for left := partitions; left > 0; left -= partitionsPerTopic {
		topics = append(topics, newTopic(fmt.Sprint("topic-", len(topics)), min(left, partitionsPerTopic)))
	}
	for some := range slices.Chunk(topics, wire.MaxPartitionsPerRequest/partitionsPerTopic) {
		if err := r.createAll(some...); err != nil {
			return err
		}
	}
	if err := r.await(func() error { return r.w.inSyncWithout() }); err != nil {
		return err
	}

	created := r.w.tree.partitions()
	if len(created) != partitions {
		return fmt.Errorf("the cluster has %d partitions, want %d", len(created), partitions)
	}
	r.shares = make([][]partitionID, len(r.w.machines))
	for _, p := range created {
		r.shares[p.Leader-1] = append(r.shares[p.Leader-1], p.partitionID)
	}
	return nil
}

// writeEverywhere returns once each partition has acknowledged a new batch.
func (r *rackLoss) writeEverywhere() error {
	return r.inParallel(len(r.shares), "producer", func(c *client, i int) error {
		defer c.close()
		producer := r.newProducer()
		for _, p := range r.shares[i] {
			attempt := c.newProduce(producer, p.TopicPartition, nil)
			err := r.await(func() error { return c.send(r.leaderOf(p.TopicPartition), attempt).Err() })
			if err != nil {
				return fmt.Errorf("%v: %w", p, err)
			}
		}
		return nil
	})
}

// newProducer makes up a producer id, which spares it a request to a broker that may be gone.
func (r *rackLoss) newProducer() *session {
	return &session{id: r.rng.Int64(), sequences: map[wire.TopicPartition]int32{}}
}

// leaderOf asks ZooKeeper, for the same reason.
func (r *rackLoss) leaderOf(tp wire.TopicPartition) int32 {
	state, _ := znode.DecodePartitionState(r.w.tree.data(znode.StatePath(tp.Topic, tp.Partition))) // createTopics has seen it
	return state.Leader
}

// writeDuringLoss cuts the power once the first batches have been acknowledged, so that others are at every stage of replication.
func (r *rackLoss) writeDuringLoss() (err error) {
	w := r.w
	var writing sync.WaitGroup
	before := w.totals.records.Load()
	writing.Go(func() { err = r.writeEverywhere() })
	for deadline := time.Now().Add(recoveryTimeout); w.totals.records.Load() == before && time.Now().Before(deadline); {
		wait(r.ctx, rackRoundTrip/10)
	}

	rack := rackOf(w.tree.controller())
	w.mu.Lock()
	for _, m := range w.machines {
		if rackOf(int32(m.host)) == rack {
			m.gone = true
			m.powerOffLocked(time.Hour)
			r.lost = append(r.lost, int32(m.host))
		}
	}
	w.mu.Unlock()

	writing.Wait()
	return err
}

// readEverything checks that each acknowledged record is at its offset, once and in order.
func (r *rackLoss) readEverything() error {
	return r.inParallel(len(r.shares), "consumer", func(c *client, i int) error {
		defer c.close()
		for _, p := range r.shares[i] {
			c.leaders[p.TopicPartition] = r.leaderOf(p.TopicPartition)
			served, err := c.readAll(p, readUncommitted)
			if err != nil {
				return err
			}
			r.w.audit(func(a audit) {
				a.checkOrder(served)
				a.checkDurability(served)
			})
		}
		return nil
	})
}
