package restproxy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// lease returns an idle producer id or a new one. It returns nil only if the user may not have one, as on
// Kafka before 2.8 without IdempotentWrite. While the brokers have none to give, the request waits.
func (d *delivery) lease(ctx context.Context, pool *producers, topic producerTopic) (*producer, error) {
	for retries := 0; ; retries++ {
		if idle := pool.take(topic); idle != nil {
			return idle, nil
		}

		id, err := d.cluster.newProducerID(ctx)
		switch {
		case err == nil:
			return &producer{id: id}, nil
		case errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, kerr.UnsupportedForMessageFormat):
			return nil, nil
		case !mayPass(err):
			return nil, fmt.Errorf("getting a producer id: %w", err)
		case !pacing.Sleep(ctx, backoff(retries)):
			return nil, timedOut(ctx, fmt.Errorf("getting a producer id: %w", err))
		}
	}
}

// release gives a leased id back with the positions that the request's queues have reached, or retires it.
func release(pool *producers, topic producerTopic, leased *producer, queues []*queue) {
	if leased == nil {
		return
	}

	for _, q := range queues {
		next := q.producer
		if next == nil || next.Epoch >= retiredEpoch || next.Sequence >= retiredSequence {
			return
		}
		if missing := int(q.partition) + 1 - len(leased.partitions); missing > 0 {
			leased.partitions = slices.Concat(leased.partitions, make([]position, missing))
		}
		leased.partitions[q.partition] = position{next.Sequence, next.Epoch}
	}
	pool.put(topic, leased)
}

// restartSequence begins a new epoch. A leader then rejects any late batch of the old one.
func (q *queue) restartSequence() {
	q.inDoubt = false
	if q.producer != nil {
		q.producer.Epoch++
		q.producer.Sequence = 0
	}
}

// dropBatch follows the decision not to send the last batch again as it is. If a leader may have that batch,
// it would take other records with the same sequence for a repeat, and acknowledge them without storing them.
func (q *queue) dropBatch() {
	if q.inDoubt {
		q.restartSequence()
	}
}

// recoverSequence handles a leader's objection to the producer fields of the last batch, and reports whether
// the error is one. The batch is then sent again.
func (q *queue) recoverSequence(err error) bool {
	switch {
	case q.producer == nil:
		return false
	case errors.Is(err, kerr.OutOfOrderSequenceNumber), errors.Is(err, kerr.UnknownProducerID):
		// The log lacks the id's earlier batch, as after an unclean election. So it lacks this one too.
		q.restartSequence()
	case errors.Is(err, kerr.UnsupportedForMessageFormat): // the topic's format is older than producer ids
		q.producer = nil
	default:
		return false
	}
	return true
}
