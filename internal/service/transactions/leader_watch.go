package transactions

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"
)

// formerLeaderGrace lets a broker that has handed over its partitions respond by itself.
const formerLeaderGrace = time.Second

// WhileLeading returns the context for a request to the leader of some partitions. It ends once that broker
// leads none of them, since a dead machine would otherwise hold up a transaction for request.timeout.ms.
//
// Only a request that outlasts the grace period costs a goroutine, which the returned function ends.
func WhileLeading(ctx context.Context, cache *metadata.Cache, broker int32, partitions ...wire.TopicPartition) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	leads := func(tp wire.TopicPartition) bool {
		p := cache.Partition(tp.Topic, tp.Partition)
		return p != nil && p.Leader == broker
	}
	watch := time.AfterFunc(formerLeaderGrace, func() {
		cache.WaitFor(func() bool { return !slices.ContainsFunc(partitions, leads) }, ctx.Done())
		cancel()
	})
	return ctx, func() {
		watch.Stop()
		cancel()
	}
}
