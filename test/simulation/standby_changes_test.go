package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has what applications and an operator do between the steps of a rehearsal.

const (
	resultTopic = "results" // each job writes "JOB/VALUE" here for each input
	extraTopic  = "extra"   // no job uses it, so an operator may delete it
	shareJob    = "workers" // the other jobs are consumer groups
)

var inputTopics = []string{"orders", "refunds"}

// change does nothing if the cluster's present role does not allow it.
func (x *regions) change(verb, cluster string, args []string) {
	c := x.primary
	if cluster == x.standby.name {
		c = x.standby
	}
	switch {
	case c.down:
	case verb == "restart":
		c.w.machines[c.w.tree.controller()-1].current().exit(time.Second)
		wait(x.ctx, 2*sessionTimeout)
		x.retry(c.healthy)
	case verb == "configure":
		x.must(c, "configs --alter --topic "+args[0]+" --add-config "+args[1])
		key, value, _ := strings.Cut(args[1], "=")
		x.ledger.configure(args[0], configChange{in: c, key: key, value: value, at: x.printed.Len()})
	case verb == "pause" && c.follows:
		x.must(c, "mirror pause --name "+c.other.name)
		x.must(c, "mirror resume --name "+c.other.name)
	case verb == "tail" && x.standby.follows && !x.primary.down && x.tail == nil:
		x.startTail()
	case c.follows:
	case verb == "write":
		x.writeInput(c, args[0])
	case verb == "work", verb == "work-once":
		x.work(c, args[0], verb == "work-once")
	case verb == "trim":
		x.trim(c, args[0])
	case verb == "grant":
		x.grant(c)
	case verb == "revoke" && (c == x.active || c == x.primary): // a drill's changes are meant to be undone
		x.revoke(c)
	case verb == "hire" && c == x.active:
		x.must(c, "configs --alter --group "+args[0]+" --add-config share.auto.offset.reset=earliest")
		x.ledger.hired[c] = true
	case verb == "delete" && c == x.active:
		_, err := x.run(c, "topics --delete --topic "+extraTopic)
		if err == nil {
			x.ledger.deletedAt = x.printed.Len()
			x.ledger.transaction = nil
		}
	case verb == "retire" && !c.other.down:
		x.retire()
		x.checkZnodes()
	case verb == "reuse" && c == x.active && !c.other.down:
		x.reuse(c)
	case verb == "restore" && c.other.follows:
		x.restore(c, args[0])
	}
}

// with repeats f until it succeeds. Each attempt has a new client, which knows no deleted topic.
func (x *regions) with(c *region, f func(context.Context, *kgo.Client) error) {
	x.retry(func() error {
		k, err := kgo.NewClient(kgo.SeedBrokers(brokerAddress(1)), kgo.Dialer(c.net.Dial), kgo.DisableClientMetrics(),
			kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
		if err != nil {
			return err
		}
		defer k.Close()
		ctx, cancel := context.WithTimeout(x.ctx, 20*time.Second)
		defer cancel()
		return f(ctx, k)
	})
}

// send writes a batch for each record. Every key is unique, so compaction removes no value.
func (x *regions) send(c *region, records []kgo.Record) {
	x.with(c, func(ctx context.Context, k *kgo.Client) error {
		for _, r := range records {
			r.Key = r.Value
			if err := k.ProduceSync(ctx, &r).FirstErr(); err != nil {
				return err
			}
		}
		return nil
	})
}

func (x *regions) writeInput(c *region, topic string) {
	var records []kgo.Record
	for i := range 4 {
		value := fmt.Appendf(nil, "%s-%d", topic, len(x.ledger.inputs[topic])+i)
		records = append(records, kgo.Record{Topic: topic, Partition: int32(i % 2), Value: value, Timestamp: time.Now()})
	}
	x.send(c, records)
	x.ledger.inputs[topic] = append(x.ledger.inputs[topic], records...)
}

// read returns all records of some topics.
func (x *regions) read(c *region, topics ...string) (records []*kgo.Record) {
	x.with(c, func(ctx context.Context, k *kgo.Client) error {
		records = nil
		clear(c.leaders) // a former leader would respond too, with an older high watermark
		starts, err := kadm.NewClient(k).ListStartOffsets(ctx, topics...)
		if err = cmp.Or(err, starts.Error()); err != nil {
			return err
		}
		for _, start := range starts.Offsets().Sorted() {
			id := c.w.tree.id(wire.TopicPartition{Topic: start.Topic, Partition: start.Partition})
			for offset := start.At; ; {
				response := c.fetch(id, offset, readUncommitted)
				if response == nil || response.ErrorCode != 0 {
					return fmt.Errorf("%v cannot be read at offset %d", id, offset)
				}
				options := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: start.Topic, Partition: start.Partition}
				fetched, next := kgo.ProcessFetchPartition(options, response, kgo.DefaultDecompressor(), nil)
				records = append(records, fetched.Records...)
				if next == offset || next >= response.HighWatermark {
					break
				}
				offset = next
			}
		}
		return nil
	})
	return records
}

func partitionOfRecord(r *kgo.Record) wire.TopicPartition {
	return wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}
}

// positions returns the offsets of a job's group.
func (x *regions) positions(c *region, job string) map[wire.TopicPartition]int64 {
	offsets := map[wire.TopicPartition]int64{}
	add := func(topic string, partition int32, offset int64) {
		if offset >= 0 {
			offsets[wire.TopicPartition{Topic: topic, Partition: partition}] = offset
		}
	}
	x.with(c, func(ctx context.Context, k *kgo.Client) error {
		if job != shareJob {
			fetched, err := kadm.NewClient(k).FetchOffsets(ctx, job)
			fetched.Each(func(o kadm.OffsetResponse) { add(o.Topic, o.Partition, o.At) })
			return unlessNoGroup(err)
		}
		request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: job}}}
		response, err := request.RequestWith(ctx, k)
		if err != nil {
			return err
		}
		for _, t := range response.Groups[0].Topics {
			for _, p := range t.Partitions {
				add(t.Topic, p.Partition, p.StartOffset)
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		return cmp.Or(err, unlessNoGroup(kerr.ErrorForCode(response.Groups[0].ErrorCode)))
	})
	return offsets
}

func unlessNoGroup(err error) error {
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return err
}

// work lets a job process its input, in all partitions or only in the first.
func (x *regions) work(c *region, job string, onlyFirst bool) {
	if job == shareJob && !x.ledger.hired[c] {
		return
	}
	positions := x.positions(c, job)
	next := map[wire.TopicPartition]int64{}
	var results []string
	for _, r := range x.read(c, inputTopics...) {
		if r.Offset >= positions[partitionOfRecord(r)] && (r.Partition == 0 || !onlyFirst) {
			results = append(results, job+"/"+string(r.Value))
			next[partitionOfRecord(r)] = r.Offset + 1
		}
	}
	x.send(c, []kgo.Record{{Topic: resultTopic, Value: []byte(strings.Join(results, " "))}})
	groups := "consumer-groups"
	if job == shareJob {
		groups = "share-groups"
	}
	for tp, offset := range next {
		x.must(c, fmt.Sprintf("%s --reset-offsets --execute --group %s --topic %s:%d --to-offset %d",
			groups, job, tp.Topic, tp.Partition, offset))
	}
}

// trim does what retention would do to all records of a topic.
func (x *regions) trim(c *region, topic string) {
	records := x.read(c, topic)
	x.with(c, func(ctx context.Context, k *kgo.Client) error {
		var ends kadm.Offsets
		ends.AddOffset(topic, 0, -1, -1)
		ends.AddOffset(topic, 1, -1, -1)
		_, err := kadm.NewClient(k).DeleteRecords(ctx, ends) // the partitions of a compacted topic reject it
		return err
	})
	for _, r := range records {
		x.ledger.trimmed[string(r.Value)] = true
	}
}

// restore deletes a topic, and brings back all batches that it ever had, as docs/recover/deleted-topic.md does.
func (x *regions) restore(c *region, topic string) {
	x.stopTail() // a printed step may reset its group
	x.must(c, "topics --delete --topic "+topic)
	x.must(c, "topics --create --partitions 2 --topic "+topic)
	x.send(c, x.ledger.inputs[topic])
	x.ledger.recreate(c, topic)
	wait(x.ctx, 5*time.Second)
	x.obey(c.other, x.must(c.other, "mirror resume --truncate --name "+c.name+" --topics "+topic))
	x.awaitProtection(c.other)
	if missing := x.onlyIn(c, topic); len(missing) > 0 {
		x.violate("records", "after the printed steps, the %s lacks the restored record %s", c.other.name, missing[0].Value)
	}
}

func (x *regions) grant(c *region) {
	user := fmt.Sprintf("User:u%03d", len(x.ledger.users))
	x.must(c, "acls --add --operation Read --topic orders --allow-principal "+user)
	x.ledger.users = append(x.ledger.users, &grantedUser{name: user, knownTo: map[*region]bool{c: true}, inDrill: c != x.active})
}

func (x *regions) revoke(c *region) {
	acls := x.must(c, "acls --list")
	i := slices.IndexFunc(x.ledger.users, func(u *grantedUser) bool { return !u.revoked && strings.Contains(acls, u.name) })
	if i < 0 {
		return
	}
	u := x.ledger.users[i]
	x.must(c, "acls --remove --force --operation Read --topic orders --allow-principal "+u.name)
	u.revoked = true
	u.knownTo = map[*region]bool{c: true}
}
