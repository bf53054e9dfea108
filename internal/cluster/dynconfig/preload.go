package dynconfig

import (
	"context"
	"sync"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// preloadWindow bounds the reads that are in flight together. The broker's other work shares the
// session, and waits behind them.
const preloadWindow = 2000

// Lookup is one read of a znode.
type Lookup struct {
	op   jute.Op
	path string
}

// DataOf is the read of [Store.Get] and [Store.Config].
func DataOf(path string) Lookup { return Lookup{jute.OpGetData, path} }

// ExistenceOf is the read of [Store.Exists].
func ExistenceOf(path string) Lookup { return Lookup{jute.OpExists, path} }

func childrenOf(path string) Lookup { return Lookup{jute.OpGetChildren2, path} }

func (l Lookup) toOp() zookeeper.Op {
	switch l.op {
	case jute.OpExists:
		return zookeeper.ExistsOp(l.path, false)
	case jute.OpGetChildren2:
		return zookeeper.ChildrenOp(l.path, false)
	}
	return zookeeper.GetOp(l.path, false)
}

// preloaded holds what one request has read. It belongs to the context that Preload returned.
// A nil one holds nothing.
type preloaded struct {
	outcomes sync.Map // Lookup to outcome
}

type preloadedKey struct{}

type outcome struct {
	result *zookeeper.Result
	err    error
}

func preloadedIn(ctx context.Context) *preloaded {
	p, _ := ctx.Value(preloadedKey{}).(*preloaded)
	return p
}

// withoutPreloaded returns a context whose reads go to ZooKeeper.
func withoutPreloaded(ctx context.Context) context.Context {
	return context.WithValue(ctx, preloadedKey{}, (*preloaded)(nil))
}

func (p *preloaded) find(l Lookup) (outcome, bool) {
	if p == nil {
		return outcome{}, false
	}
	stored, found := p.outcomes.Load(l)
	o, _ := stored.(outcome)
	return o, found
}

// keep stores an outcome, unless its error says nothing about the znode.
func (p *preloaded) keep(l Lookup, result *zookeeper.Result, err error) {
	if p != nil && (err == nil || zookeeper.IsNodeError(err)) {
		p.outcomes.Store(l, outcome{result, err})
	}
}

// Preload makes the reads of a request with many items together: in order, pipelined, and behind one
// sync. With the context that it returns, a Store repeats no read, whether it was listed here or not.
// So that context is for checking and describing, and never for a loop that waits for a change.
// Callers must not modify what they read with it.
//
// Preload reports no error. A read that it could not make is made, and fails, when it is needed.
func (s Store) Preload(ctx context.Context, lookups []Lookup) context.Context {
	p := new(preloaded)
	pending := distinct(lookups)

	_ = s.zk.Retry(ctx, func() error {
		// Each connection needs its own sync, because its server may lag.
		for synced := false; len(pending) > 0; synced = true {
			done, err := s.readWindow(ctx, pending[:min(len(pending), preloadWindow)], synced, p)
			pending = pending[done:]
			if err != nil {
				return err
			}
		}
		return nil
	})
	return context.WithValue(ctx, preloadedKey{}, p)
}

// readWindow pipelines some reads, and returns how many of them it has stored in p.
func (s Store) readWindow(ctx context.Context, window []Lookup, synced bool, p *preloaded) (done int, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	var ops []zookeeper.Op
	if !synced {
		ops = append(ops, zookeeper.SyncOp("/"))
	}
	for _, l := range window {
		ops = append(ops, l.toOp())
	}
	calls := s.zk.GoAll(ops)

	if !synced {
		if _, err := calls[0].Wait(ctx); err != nil {
			return 0, err
		}
		calls = calls[1:]
	}
	for i, call := range calls {
		result, err := call.Wait(ctx)
		if err != nil && !zookeeper.IsNodeError(err) {
			return i, err
		}
		p.keep(window[i], result, err)
	}
	return len(calls), nil
}

// distinct keeps the first of equal lookups.
func distinct(lookups []Lookup) (kept []Lookup) {
	seen := make(map[Lookup]bool, len(lookups))
	for _, l := range lookups {
		if !seen[l] {
			seen[l] = true
			kept = append(kept, l)
		}
	}
	return kept
}
