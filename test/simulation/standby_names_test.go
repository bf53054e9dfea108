package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kgo"
)

// In this file, the operator of a rehearsal deletes extraTopic in both clusters, and uses its name again.

const (
	setCutInterval = "configs --alter --entity-type brokers --entity-default --add-config mirror.cut.interval.ms="
	// linkSettleTime lets a link notice a change, and store a recovery point from after it.
	linkSettleTime = 10 * time.Second
)

func (c *region) hasTopic(name string) bool { return c.w.tree.node(znode.TopicPath(name)) != nil }

// retire deletes extraTopic in both clusters. The active one comes first, or a link would copy the topic again.
func (x *regions) retire() {
	for _, c := range []*region{x.active, x.active.other} {
		x.retry(func() (err error) {
			if c.hasTopic(extraTopic) { // an earlier deletion may be in progress
				_, err = x.run(c, "topics --delete --topic "+extraTopic)
			}
			return err
		})
		wait(x.ctx, linkSettleTime)
	}

	x.ledger.deletedAt = 0
	x.ledger.transaction = nil
}

// reuse creates extraTopic again, and writes one transaction to it and to resultTopic. The cluster takes no cut
// until resumeCuts, so a failover before that must set the whole transaction aside.
func (x *regions) reuse(c *region) {
	x.resumeCuts(c)
	x.retire()
	x.must(c, setCutInterval+"0")
	c.cutsStopped = true
	wait(x.ctx, time.Second)

	x.must(c, "topics --create --partitions 2 --topic "+extraTopic)
	value := fmt.Appendf(nil, "transaction-%d", x.transcript.Len())
	records := []kgo.Record{{Topic: extraTopic}, {Topic: resultTopic}, {Topic: resultTopic, Partition: 1}}
	for i := range records {
		records[i].Value = value
	}
	x.retry(func() error { return x.transact(c, records) })
	x.ledger.transaction = records
	wait(x.ctx, linkSettleTime)
}

func (x *regions) transact(c *region, records []kgo.Record) error {
	k, err := kgo.NewClient(kgo.SeedBrokers(brokerAddress(1)), kgo.Dialer(c.net.Dial), kgo.DisableClientMetrics(),
		kgo.TransactionalID("reuse"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer k.Close()
	ctx, cancel := context.WithTimeout(x.ctx, 20*time.Second)
	defer cancel()

	if err := k.BeginTransaction(); err != nil {
		return err
	}
	for _, r := range records {
		if err := k.ProduceSync(ctx, &r).FirstErr(); err != nil {
			return err
		}
	}
	return k.EndTransaction(ctx, kgo.TryCommit)
}

func (x *regions) resumeCuts(c *region) {
	if c.cutsStopped {
		x.must(c, setCutInterval+"2000")
		c.cutsStopped = false
	}
}

// checkTransaction requires that a failover to a cut has kept the transaction of reuse in all partitions or in none.
func (x *regions) checkTransaction(report string) {
	written := x.ledger.transaction
	if written == nil || !strings.Contains(report, "went back to the cut") {
		return
	}

	found := x.read(x.standby, resultTopic)
	if x.standby.hasTopic(extraTopic) {
		found = append(found, x.read(x.standby, extraTopic)...)
	}
	kept := 0
	for _, w := range written {
		same := func(r *kgo.Record) bool {
			return partitionOfRecord(r) == partitionOfRecord(&w) && slices.Equal(r.Value, w.Value)
		}
		if slices.ContainsFunc(found, same) {
			kept++
		}
	}
	if kept != 0 && kept != len(written) {
		x.violate("transactions", "the failover kept %d records of %s, want 0 or %d", kept, written[0].Value, len(written))
	}
}

// checkZnodes requires that a settled link keeps no znode for a topic that neither cluster has.
func (x *regions) checkZnodes() {
	for _, c := range []*region{x.primary, x.standby} {
		if !c.follows || c.other.down {
			continue
		}
		for _, name := range c.w.tree.children(znode.MirrorTopics) {
			if !c.hasTopic(name) && !c.other.hasTopic(name) {
				x.violate("leftovers", "the %s keeps the znode of %s, which neither cluster has", c.name, name)
			}
		}
	}
}
