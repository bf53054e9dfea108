package routing

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/creation"
)

// CoordinatorOptions are the arguments of [NewCoordinators].
type CoordinatorOptions struct {
	Config       *config.Dynamic
	Metadata     *metadata.Cache
	Groups       *coordinator.Runtime[*group.Machine]
	Transactions *coordinator.Runtime[*txn.Machine]
}

// Coordinators maps ids to the partitions of the coordinators' topics, and calls this broker's
// coordinators. It is safe for concurrent use.
type Coordinators struct {
	o CoordinatorOptions
}

// NewCoordinators returns a Coordinators.
func NewCoordinators(o CoordinatorOptions) *Coordinators { return &Coordinators{o: o} }

// GroupPartition returns the partition of __consumer_offsets that a group
// belongs to; ok is false while there is no such topic.
func (r *Coordinators) GroupPartition(id string) (partition int32, ok bool) {
	topic := r.o.Metadata.Topic(topicname.Offsets)
	if topic == nil || len(topic.Partitions) == 0 {
		return 0, false
	}
	return r.PartitionOf(topic, id), true
}

// PartitionOf maps an id to a partition of a coordinator's topic. If a Kafka
// controller lets the topic grow, Kafka's brokers keep the old count until they
// restart, and so does this one. A first count below the configured one is not
// kept: it may come from a topic that was still being created.
func (r *Coordinators) PartitionOf(topic *metadata.Topic, id string) int32 {
	n := len(topic.Partitions)
	grown := n > topic.FirstCount
	if grown && topic.FirstCount >= int(creation.ConfiguredPartitions(r.o.Config.Load(), topic.Name)) {
		n = topic.FirstCount
	}
	return coordinator.PartitionOf(id, n)
}

// AtGroup runs decide on a group's coordinator. Exactly one of c's methods is called,
// possibly before AtGroup returns.
func (r *Coordinators) AtGroup(id string, c coordinator.Caller, decide func(m *group.Machine, now time.Time, out *coordinator.Effects)) {
	partition, ok := r.GroupPartition(id)
	if !ok {
		c.Fail(wire.NotCoordinator)
		return
	}
	r.o.Groups.Do(partition, c, decide)
}

// TransactionPartition returns the partition of __transaction_state that a
// transactional id belongs to; ok is false while there is no such topic.
func (r *Coordinators) TransactionPartition(id string) (partition int32, ok bool) {
	topic := r.o.Metadata.Topic(topicname.Transactions)
	if topic == nil || len(topic.Partitions) == 0 {
		return 0, false
	}
	return r.PartitionOf(topic, id), true
}

// AtTransaction runs decide on a transactional id's coordinator. Exactly one of c's
// methods is called, possibly before it returns.
func (r *Coordinators) AtTransaction(id string, c coordinator.Caller, decide func(m *txn.Machine, now time.Time, out *coordinator.Effects)) {
	partition, ok := r.TransactionPartition(id)
	if !ok {
		c.Fail(wire.NotCoordinator)
		return
	}
	r.o.Transactions.Do(partition, c, decide)
}

// EditOffsets changes the offsets of a group that this broker coordinates. If it returns an error,
// edit may still be running.
func (r *Coordinators) EditOffsets(ctx context.Context, id string, edit group.OffsetEditor) error {
	done := make(chan wire.Code, 1)
	caller := &Callback{
		OnResponse: func(response any) { done <- response.(wire.Code) },
		OnFailure:  func(code wire.Code) { done <- code },
	}
	r.AtGroup(id, caller, func(m *group.Machine, now time.Time, out *coordinator.Effects) {
		m.EditOffsets(id, edit, caller, now, out)
	})
	select {
	case code := <-done:
		if code != wire.None {
			return code
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// AbortTransactionsIn aborts the open transactions of this broker's coordinators that have a partition
// of the topics. It returns the coordinators' partitions once those decisions are committed.
func (r *Coordinators) AbortTransactionsIn(ctx context.Context, topics []string, reason string) ([]int32, error) {
	partitions, loading := r.o.Transactions.Led()
	var errs []error
	if loading {
		errs = append(errs, wire.CoordinatorLoadInProgress)
	}
	for _, partition := range partitions {
		_, code := Await(ctx, func(caller coordinator.Caller) {
			r.o.Transactions.Do(partition, caller, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
				m.AbortIn(topics, reason, caller, now, out)
			})
		})
		errs = append(errs, code.Err())
	}
	return partitions, errors.Join(errs...)
}
