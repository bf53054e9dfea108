//go:build interop

package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestARetryStoresARecordOnceAfterALostResponse(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	n := newNetwork(t)
	p := e.producer(n.option(), client.Retries(1000, 20*time.Millisecond))
	fixture.Check(t, p.Send(e.ctx, record("first")))

	n.losesResponses.Store(true)
	result := make(chan error, 1)
	fixture.Check(t, p.SendAsync(e.ctx, record("second"), func(r client.Result) { result <- r.Err }))
	real.Until(t, time.Minute, "the record is stored", func() bool { return e.total("t") >= 2 })
	n.losesResponses.Store(false)

	fixture.Check(t, <-result)
	e.wantValues("first", "second")
}

// Each record is a batch of its own, so that restarted sequence numbers would look like duplicates.
func TestADefaultProducerFollowsATopicThatShrinksAndGrows(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 3, barnabastest.WithProperty("auto.create.topics.enable", "false"))
	p := e.producer(client.ProducerProperties(map[string]string{"metadata.max.age.ms": "200", "retry.backoff.ms": "20"}))
	key := "a"
	for client.Murmur2().Partition(nil, []byte(key), 3) != 2 {
		key += "a"
	}
	send := func() client.Result {
		results, _ := p.SendSync(e.ctx, &client.Record{Topic: "t", Key: key, Value: "v"})
		return results[0]
	}
	fixture.Check(t, send().Err)

	for range 2 { // the second time, the topic returns to its first sender
		e.deleteTopic()
		e.createTopic(1)
		fixture.Check(t, p.Send(e.ctx, &client.Record{Topic: "t", Partition: new(int32(0))}))
		real.Until(t, time.Minute, "the key is accepted", func() bool { return send().Err == nil })
		for range 5 {
			fixture.Check(t, send().Err)
		}
		if stored := e.total("t"); stored != 7 {
			t.Errorf("stored records = %d, want the 7 that were acknowledged", stored)
		}

		_, err := e.admin.UpdatePartitions(e.ctx, 3, "t")
		fixture.Check(t, err)
		real.Until(t, time.Minute, "the key returns to its partition", func() bool { return send().Partition == 2 })
	}
}

func TestADefaultConsumerResetsToTheOldestRecord(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	c, _ := e.join()
	c.Close()
	e.wantCommitted(0)

	e.fill("t", 100)
	e.deleteBefore("t", 1)
	_, stream := e.join()
	e.wantNext(stream, 1)
}

func TestAbortedRecordsAreDeliveredOnlyOnRequest(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	p := e.producer(client.Transactional("id", time.Minute))
	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("aborted")), p.Abort(e.ctx)))
	fixture.Check(t, errors.Join(p.Begin(), p.Send(e.ctx, record("committed")), p.Commit(e.ctx)))

	_, stream := e.join()
	e.wantNext(stream, 2)
	_, stream = e.join(client.Group("all"), client.ConsumerProperties(map[string]string{"isolation.level": "read_uncommitted"}))
	e.wantNext(stream, 0)
}

func TestARecordCountsAsConsumedOnceTheProgramGoesOn(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, 1)
	for i, c := range []struct {
		name string
		then func(*client.Consumer, *client.Stream)
		want int64
	}{
		{"nothing", func(*client.Consumer, *client.Stream) {}, 2},
		{"Next", func(_ *client.Consumer, s *client.Stream) { takeSome(t, s, 1) }, 3},
		{"a canceled Next", func(_ *client.Consumer, s *client.Stream) { _, _ = s.Next(ended()) }, 3},
		{"Commit", func(c *client.Consumer, _ *client.Stream) { fixture.Check(t, c.Commit(e.ctx)) }, 3},
		{"Abandon and Commit", func(c *client.Consumer, s *client.Stream) {
			s.Abandon()
			fixture.Check(t, c.Commit(e.ctx))
		}, 2},
		{"a failing Process", func(_ *client.Consumer, s *client.Stream) {
			_ = s.Process(e.ctx, func(context.Context, client.Message) error { return errHandler })
		}, 3},
		{"a loop that breaks", func(_ *client.Consumer, s *client.Stream) {
			for range s.All(e.ctx) {
				break
			}
		}, 3},
	} {
		topic := fmt.Sprint("topic", i)
		e.fill(topic, 5)
		consumer, stream := e.joinOn(topic, client.AutoCommit(time.Millisecond))
		takeSome(t, stream, 3)
		real.Until(t, time.Minute, "auto-commit has run", func() bool { return e.committed(topic, 0) >= 2 })

		c.then(consumer, stream)
		consumer.Close()
		if got := e.committed(topic, 0); got != c.want {
			t.Errorf("committed offset after three records and %s = %d, want %d", c.name, got, c.want)
		}
	}
}
