package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// This file reads and writes the state znodes of many partitions with few requests.

type versionedState struct {
	znode.PartitionState
	version int32
}

// readStates returns the current states of n partitions, with nil for those
// that have no state a controller could use.
func (m *Member) readStates(ctx context.Context, n int, partition func(int) wire.TopicPartition) ([]*versionedState, error) {
	paths := make([]string, n)
	for i := range paths {
		tp := partition(i)
		paths[i] = znode.StatePath(tp.Topic, tp.Partition)
	}
	if err := m.zk.Barrier(ctx); err != nil {
		return nil, err
	}
	nodes, err := m.zk.GetManySmall(ctx, paths)
	if err != nil {
		return nil, err
	}
	states := make([]*versionedState, n)
	for i, node := range nodes {
		if node.Err != nil && !errors.Is(node.Err, jute.ErrNoNode) {
			return nil, fmt.Errorf("reading %s: %w", paths[i], node.Err)
		}
		if s, err := znode.DecodePartitionState(node.Data); err == nil {
			states[i] = &versionedState{s, node.Stat.Version}
		}
	}
	return states, nil
}

// maxFailedBatches ends the batching of a startup's writes. Otherwise one state that keeps changing or is
// denied would hold back the others forever, as would a transaction above the server's jute.maxbuffer.
const maxFailedBatches = 3

// errBatchFailed is the result of each write in a transaction that failed. The cause may concern only one
// of them, so all are tried again. A cause that lasts is reported once they are written one by one.
var errBatchFailed = errors.New("the transaction has failed")

// writeStates writes each fence's state if the znode still has its version, and returns the results in order.
func (r *rejoin) writeStates(ctx context.Context, fences []fence) []error {
	size := r.o.ZooKeeper.BatchSize
	batched := size > 1 && len(fences) >= size && r.failedBatches < maxFailedBatches
	if !batched {
		size = 1
	}

	var calls []*zookeeper.Call
	for batch := range slices.Chunk(fences, size) {
		sets := make([]zookeeper.Op, len(batch))
		for i, f := range batch {
			sets[i] = zookeeper.SetOp(znode.StatePath(f.Topic, f.Partition), f.state.Encode(), f.version)
		}
		if batched {
			calls = append(calls, r.zk.Go(zookeeper.MultiOp(sets...)))
		} else {
			calls = append(calls, r.zk.Go(sets[0]))
		}
	}

	var cause error // of a transaction's failure
	results := make([]error, len(fences))
	for i := range results {
		_, err := calls[i/size].Wait(ctx)
		if batched && err != nil {
			cause, err = err, errBatchFailed
		}
		results[i] = err
	}

	if cause != nil {
		r.failedBatches++
		r.log.Info("batched write of partition states failed; retrying", "attempt", r.failedBatches, "err", cause)
	}
	return results
}
