package api

import (
	"context"
	"fmt"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file holds Kafka 4's limit on the partitions of one request, which keeps a mistyped number from
// using up the brokers. As there, only authorized topics count, and the whole request is rejected.

// checkNewPartitions rejects a CreateTopics request with too many partitions.
func (b *Broker) checkNewPartitions(q *Request, in *kmsg.CreateTopicsRequest) *Error {
	if !b.administersLikeKafka4(q) {
		return nil
	}

	var total int64
	mayCreateAny := b.allowsClusterQuietly(q, acl.Create)
	for _, t := range in.Topics {
		switch {
		case !mayCreateAny && !b.allowsQuietly(q, acl.Create, acl.Topic, t.Topic):
		case len(t.ReplicaAssignment) > 0:
			total += int64(len(t.ReplicaAssignment))
		case t.NumPartitions == -1:
			total += b.Config.Load().Int64("num.partitions")
		case t.NumPartitions > 0:
			total += int64(t.NumPartitions)
		}
	}
	return checkPartitionCount("partitions", total)
}

// checkAddedPartitions rejects a CreatePartitions request whose authorized topics would get too many.
func (b *Broker) checkAddedPartitions(ctx context.Context, q *Request, growing []kmsg.CreatePartitionsRequestTopic) *Error {
	if !b.administersLikeKafka4(q) {
		return nil
	}

	var total int64
	for _, t := range growing {
		// growTopic rejects a topic that is missing or cannot be read.
		if stored, _ := b.readAssignment(ctx, t.Topic); len(stored.Partitions) > 0 {
			total += max(0, int64(t.Count)-int64(len(stored.Partitions)))
		}
	}
	return checkPartitionCount("additional partitions", total)
}

// checkPartitionCount begins its message with Kafka's.
func checkPartitionCount(what string, total int64) *Error {
	if total <= wire.MaxPartitionsPerRequest {
		return nil
	}
	const format = "Excessively large number of %s per request. It has %d, and the limit is %d."
	return reject(wire.PolicyViolation, fmt.Sprintf(format, what, total, wire.MaxPartitionsPerRequest))
}
