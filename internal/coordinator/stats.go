package coordinator

import (
	"context"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/stats"
)

// LoadTimes returns how long it took to load partitions.
func (r *Runtime[M]) LoadTimes() stats.Snapshot { return r.loadTime.Snapshot() }

// Inspect calls read on the machine of each loaded partition, in order with its
// other events, and returns the results that are ready before ctx ends. It does
// not wait for replication. read must neither change nor retain the machine.
func Inspect[M Machine, T any](ctx context.Context, r *Runtime[M], read func(M) T) []T {
	partitions, _ := r.Led()
	replies := make(inspection, len(partitions))
	for _, partition := range partitions {
		r.Do(partition, replies, func(m M, _ time.Time, out *Effects) { out.ReplyNow(replies, read(m)) })
	}
	var results []T
	for range partitions {
		select {
		case reply := <-replies:
			if result, ok := reply.(T); ok {
				results = append(results, result)
			}
		case <-ctx.Done():
			return results
		}
	}
	return results
}

// inspection is the Caller of Inspect. It has capacity for all replies.
type inspection chan any

func (c inspection) Respond(response any) { c <- response }
func (c inspection) Fail(wire.Code)       { c <- nil }
