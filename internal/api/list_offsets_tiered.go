package api

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/tier"
)

const (
	// parallelLookups is the default of remote.log.reader.threads, which bounds the downloads.
	parallelLookups = 10
	// maxLookupTime lets the response arrive within a client's default request timeout of 30 s.
	maxLookupTime = 20 * time.Second
)

// tieredLookup is a partition of a ListOffsets request whose result may need the remote store. The
// results have a fixed size, so the response keeps room for it until all partitions are known.
type tieredLookup struct {
	partition *replica.Partition
	epoch     int32
	timestamp int64
	position  int // of the result in the response
}

// mayWaitForStore reports whether a lookup is postponed. That of a broker is not, because its
// result can have tagged fields.
func (l *listing) mayWaitForStore(p *replica.Partition, timestamp int64) bool {
	isLocal := timestamp == latestOffset || timestamp == earliestLocal
	return l.replica < 0 && p != nil && !isLocal && l.b.Tier.Log(p) != nil
}

// waitForStore returns the context of a lookup that is not postponed. Those of one request share
// the wait, because they need only catalogs, which all load at the same time.
func (l *listing) waitForStore() (context.Context, context.CancelFunc) {
	l.q.Conn.quota.exempt = true // waiting is not processing time
	return context.WithDeadline(l.b.Tasks.Context(), l.q.Received.Add(tier.MaxWait))
}

// finishTiered runs the postponed lookups and fills in their results.
func (l *listing) finishTiered(timeoutMillis int32) {
	if len(l.postponed) == 0 {
		return
	}
	l.q.Conn.quota.exempt = true // waiting is not processing time
	timeout := maxLookupTime
	if timeoutMillis > 0 {
		timeout = min(timeout, time.Duration(timeoutMillis)*time.Millisecond)
	}
	ctx, cancel := context.WithDeadline(l.b.Tasks.Context(), l.q.Received.Add(timeout))
	defer cancel()
	results := make([]listed, len(l.postponed))
	whileProgressing(ctx, len(results), func(ctx context.Context, i int) {
		t := l.postponed[i]
		results[i].at, results[i].code = l.find(ctx, t.partition, nil, t.partition.Index, t.epoch, t.timestamp)
	})
	for i, t := range l.postponed {
		inPlace := wire.Writer{B: l.q.W.B[:t.position]}
		l.q.Stats.count(results[i].code)
		results[i].write(&inPlace, l.q.Version)
	}
}

// whileProgressing calls lookup for each index below n, several at a time, and returns when all
// calls have. Their context ends once none has returned for tier.MaxWait. A slow store thus gets
// time for every partition, and one that is down costs a single wait.
func whileProgressing(ctx context.Context, n int, lookup func(ctx context.Context, i int)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(tier.MaxWait, cancel)
	defer stalled.Stop()

	var next atomic.Int64
	var workers sync.WaitGroup
	panics := make([]error, min(n, parallelLookups))
	for worker := range panics {
		workers.Go(func() {
			defer func() {
				if p := recover(); p != nil {
					panics[worker] = fmt.Errorf("%v\n%s", p, debug.Stack())
				}
			}()
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				lookup(ctx, i)
				stalled.Reset(tier.MaxWait)
			}
		})
	}
	workers.Wait()
	if err := cmp.Or(panics...); err != nil {
		panic(err) // on the handler's goroutine, where it closes only this connection
	}
}
