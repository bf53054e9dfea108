//go:build interop

package client

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAProducerGoesOnAfterItsTopicIsRecreated(t *testing.T) {
	t.Parallel()
	broker := real.Barnabas(t, 1, "auto.create.topics.enable=false").Addr
	k, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	for i, c := range []struct {
		idempotent string
		partitions int32
	}{{"false", 3}, {"true", 3}, {"false", 1}} {
		topic, ctx := fmt.Sprint("t", i), within(t, 3*time.Minute)
		createTopic(t, broker, topic, 3, nil)
		p, err := client.NewProducer(client.ProducerProperties(map[string]string{
			"bootstrap.servers": broker, "acks": "all", "enable.idempotence": c.idempotent, "retry.backoff.ms": "20"}))
		if err != nil {
			t.Fatal(err)
		}
		send := func(value string) error {
			var records []*client.Record
			for key := range 20 {
				records = append(records, &client.Record{Topic: topic, Key: fmt.Sprint(key), Value: value})
			}
			_, err := p.SendSync(ctx, records...)
			return err
		}
		if err := send("old"); err != nil {
			t.Fatal(err)
		}
		admin := kadm.NewClient(k)
		if _, err := admin.DeleteTopic(ctx, topic); err != nil {
			t.Fatal(err)
		}
		real.Until(t, time.Minute, "the topic is recreated", func() bool {
			_, err := admin.CreateTopic(ctx, c.partitions, 1, nil, topic)
			return err == nil
		})
		if c.partitions < 3 { // the records for the partitions that are gone fail, until the producer notices
			real.Until(t, time.Minute, "every key is accepted", func() bool { return send("new") == nil })
		} else if err := send("new"); err != nil {
			t.Fatalf("%+v: sending to the recreated topic failed: %v", c, err)
		}
		if err := p.Close(ctx); err != nil {
			t.Fatal(err)
		}
		drain(t, broker, topic, 20, func(r *kgo.Record) {
			if string(r.Value) != "new" {
				t.Errorf(`%+v: consumed value = %q, want "new"`, c, r.Value)
			}
		})
	}
}

func TestAConsumerGoesOnAfterItsTopicIsRecreated(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "auto.create.topics.enable=false")
	ctx := within(t, 2*time.Minute)
	createTopic(t, c.Bootstrap, "t", 1, nil)
	numbers(t, c, "t", 0, 20)
	streams, err := ours(t, c, new(received), "g", "one").Streams(ctx, map[string]int{"t": 1})
	if err != nil {
		t.Fatal(err)
	}
	takeSome(t, streams["t"][0], 20)
	a := admin(t, c.Bootstrap)
	if _, err := a.DeleteTopic(ctx, "t"); err != nil {
		t.Fatal(err)
	}
	real.Until(t, time.Minute, "the topic is recreated", func() bool {
		_, err := a.CreateTopic(ctx, 1, 1, nil, "t")
		return err == nil
	})
	numbers(t, c, "t", 0, 3)
	m, err := streams["t"][0].Next(ctx)
	if _, reported := errors.AsType[*kgo.ErrDataLoss](err); reported { // the log is shorter than what was read
		m, err = streams["t"][0].Next(ctx)
	}
	if err != nil || m.Offset != 0 {
		t.Errorf("offset %d came: %v", m.Offset, err)
	}
}

func TestAConsumerResetsWhenTheLeaderEpochGoesBack(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1, barnabastest.WithBrokers(3), barnabastest.WithProperty("auto.create.topics.enable", "false"))
	leader := e.Leader("t", 0)
	e.Stop(leader) // raises the leader epoch
	e.Restart(leader)
	e.fill("t", 3)
	n := newNetwork(t)
	c, stream := e.join(n.option(), client.ZooKeeper(n.relayOf(e.ZooKeeper())))
	takeSome(t, stream, 3)

	// The consumer misses the deletion, and its offset is within the new log.
	n.freeze(append(e.Addrs(), e.ZooKeeper())...)
	_, err := e.admin.DeleteTopic(e.ctx, "t")
	fixture.Check(t, err)
	real.Until(t, time.Minute, "the topic is recreated", func() bool {
		_, err := e.admin.CreateTopic(e.ctx, 1, 1, nil, "t")
		return err == nil
	})
	e.fill("t", 5)
	n.thaw()

	m, err := stream.Next(within(t, 2*time.Minute))
	if _, reported := errors.AsType[*kgo.ErrDataLoss](err); !reported {
		t.Fatalf("Next returned offset %d and %v", m.Offset, err)
	}
	e.wantNext(stream, 0)
	fixture.Check(t, c.Commit(e.ctx))
	e.wantCommitted(1)
}

func TestAConsumerReadsAllOfARecreatedTopic(t *testing.T) {
	for name, option := range map[string]client.ConsumerOption{
		"auto-commit":    client.AutoCommit(time.Hour),
		"manual commits": client.AutoCommit(0),
		"dual commits":   client.OffsetStorage(client.InBoth),
	} {
		t.Run(name, func(t *testing.T) {
			e := startEmbedded(t, 1, barnabastest.WithProperty("auto.create.topics.enable", "false"))
			n := newNetwork(t)
			absence := &logCounter{text: "does not exist"}
			c, stream := e.join(option, absence.option(), client.OffsetReset(client.Largest), n.option())
			e.fill("t", 100)
			takeSome(t, stream, 100)
			fixture.Check(t, c.Commit(e.ctx))

			e.deleteTopic()
			real.Until(t, time.Minute, "the absence is logged", func() bool { return absence.lines.Load() > 0 })

			// The old offset is within the new log by the time that the consumer reaches a broker.
			n.freeze(e.Addrs()...)
			e.createTopic(1)
			e.fill("t", 300)
			n.thaw()
			for offset := range int64(300) {
				e.wantNext(stream, offset)
			}
		})
	}
}

func TestACommitAfterAMissedRecreationSkipsNothing(t *testing.T) {
	for name, interval := range map[string]time.Duration{"auto-commit": time.Hour, "manual commits": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := startEmbedded(t, 1, barnabastest.WithProperty("auto.create.topics.enable", "false"))
			brokers, zooKeeper := newNetwork(t), newNetwork(t)
			c, stream := e.join(client.OffsetStorage(client.InKafka), client.AutoCommit(interval), brokers.option(),
				client.ZooKeeper(zooKeeper.relayOf(e.ZooKeeper())), client.SessionTimeout(40*time.Second))
			e.fill("t", 100)
			takeSome(t, stream, 100)
			fixture.Check(t, c.Commit(e.ctx))

			// The commit gives the new topic the offset of the old one.
			zooKeeper.freeze(e.ZooKeeper())
			brokers.freeze(e.Addrs()...)
			e.deleteTopic()
			e.createTopic(1)
			e.fill("t", 300)
			brokers.thaw()
			if err := c.Commit(within(t, 10*time.Second)); err != nil {
				t.Log("the consumer has asked ZooKeeper first:", err)
			}
			zooKeeper.thaw()

			ctx := within(t, time.Minute)
			for {
				m, err := stream.Next(ctx)
				if _, reported := errors.AsType[*kgo.ErrDataLoss](err); !reported {
					fixture.Check(t, err)
				}
				if err == nil && m.Offset == 0 {
					return
				}
			}
		})
	}
}
