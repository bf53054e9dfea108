package bank

import (
	"context"

	"barnabas/internal/protocol/wire"
)

// Transactor is the jobs' transactional producer, for a test that takes each step itself. It retries
// until its context ends. Unlike a client library, it hides no error by initializing again.
// One goroutine owns it.
type Transactor struct {
	producer *producer
	// ended is the producer as it was before the latest End, and committed is that call's argument.
	ended     producer
	committed bool
}

// NewTransactor initializes a transactional id under protocol 1 or 2, with a timeout of 15 minutes.
func NewTransactor(ctx context.Context, cluster Cluster, id string, protocol int) (*Transactor, error) {
	c := newClient(ctx, cluster, id, func(error) {})
	p, err := c.newProducer(&id, protocol, longestTimeout)
	if err != nil {
		c.close()
		return nil, err
	}
	return &Transactor{producer: p}, nil
}

// Close closes the connections, and leaves a transaction open.
func (t *Transactor) Close() { t.producer.close() }

// Write adds a record with this key to each of the first partitions of a topic.
func (t *Transactor) Write(topic string, partitions int, key string) error {
	var all []wire.TopicPartition
	for i := range partitions {
		all = append(all, wire.TopicPartition{Topic: topic, Partition: int32(i)})
	}
	if err := t.producer.addPartitions(all); err != nil {
		return err
	}
	for _, tp := range all {
		if _, err := t.producer.produce(tp, []message{{key: []byte(key)}}); err != nil {
			return err
		}
	}
	return nil
}

// SendOffset adds a group's offset of partition 0 of a topic.
func (t *Transactor) SendOffset(group, topic string, offset int64, leaderEpoch int32) error {
	// A real application's consumer has done this, which creates the offsets topic.
	err := t.producer.retry(func() error {
		_, err := t.producer.find(ofGroup(group))
		return err
	})
	if err != nil {
		return err
	}
	at := position{offset: offset, leaderEpoch: leaderEpoch}
	return t.producer.sendOffset(group, wire.TopicPartition{Topic: topic}, at)
}

// End commits or aborts the transaction.
func (t *Transactor) End(commit bool) error {
	t.ended = *t.producer
	t.ended.sequences = nil
	t.committed = commit
	return t.producer.end(commit)
}

// RepeatEnd sends the request of the latest End again.
func (t *Transactor) RepeatEnd() error {
	resumed := t.ended
	return resumed.end(t.committed)
}
