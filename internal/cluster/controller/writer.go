package controller

import (
	"context"
	"errors"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// maxLosses is how many connection losses a unit may suffer, all but the first while
// sent alone, before it is considered the cause: a server closes the connection on a
// request above its jute.maxbuffer.
const maxLosses = 8

// windowTransactions bounds the bytes that are encoded and in flight together, as a multiple of the
// largest transaction. The client would buffer any amount, and then the response to each operation.
const windowTransactions = 4

// writer applies units in order, batched into transactions that each begin with the
// epoch check.
type writer struct {
	zk               *zookeeper.Client
	epochVersion     int32
	maxOps, maxBytes int
}

// batch is one transaction.
type batch struct {
	units []int // indexes
	bytes int   // estimated
}

// write applies units. A failed transaction is retried without the unit that failed;
// if it fails again, its units are sent one by one, so that each sees the state that
// it would have seen. A later unit may therefore be applied before an earlier one that
// it does not depend on. moved reports that the epoch check failed. Transactions
// without a response are resent on the next connection; a unit that was already
// applied then fails, which the core handles.
func (w *writer) write(ctx context.Context, units []core.Unit) (results []core.UnitResult, moved bool, err error) {
	results = make([]core.UnitResult, len(units))
	all := make([]int, len(units))
	for i := range all {
		all[i] = i
	}

	maxOps, losses := w.maxOps, 0
	todo := w.split(units, all, maxOps)
	for round := 0; len(todo) > 0; round++ {
		// A unit that may be breaking the connection is sent alone. Otherwise it could be
		// given up for the connection losses that other units have caused.
		now, later := todo, []*batch(nil)
		if losses > 0 {
			now, later = todo[:1], todo[1:]
		}
		left, lost, moved, err := w.send(ctx, units, now, results)
		if moved || err != nil {
			return nil, moved, err
		}

		switch {
		case lost && maxOps > 1:
			// A server closes the connection on a request above its jute.maxbuffer, so a
			// transaction of the same size might never succeed.
			maxOps = max(1, maxOps/2)
		case lost:
			// A unit cannot be divided. If it keeps breaking the connection, it has to fail,
			// or it would block the units behind it forever.
			if losses++; losses >= maxLosses {
				results[left[0]] = core.UnitResult{Err: jute.ErrConnectionLoss}
				left, losses = left[1:], 0
			}
		default:
			losses = 0
			if round > 0 {
				maxOps = 1
			}
		}

		for _, b := range later {
			left = append(left, b.units...)
		}
		if lost {
			if err := w.zk.WaitConnected(ctx); err != nil {
				return nil, false, err
			}
		}
		todo = w.split(units, left, maxOps)
	}
	return results, false, nil
}

// split groups units into transactions of at most maxOps operations and maxBytes. A
// unit is never divided.
func (w *writer) split(units []core.Unit, which []int, maxOps int) []*batch {
	var list []*batch
	var b *batch // the last of list
	ops := 0
	for _, i := range which {
		size := 0
		for _, op := range units[i] {
			size += len(op.Path) + len(op.Data) + 64
		}
		if b == nil || ops+len(units[i]) > maxOps || b.bytes+size > w.maxBytes {
			b = &batch{}
			list = append(list, b)
			ops = 0
		}
		b.units = append(b.units, i)
		b.bytes += size
		ops += len(units[i])
	}
	return list
}

// sendWindow pipelines as many of the transactions as fit into the window, and at least one.
func (w *writer) sendWindow(units []core.Unit, todo []*batch) []*zookeeper.Call {
	var ops []zookeeper.Op
	bytes := 0
	for _, b := range todo {
		bytes += b.bytes
		if len(ops) > 0 && bytes > windowTransactions*w.maxBytes {
			break
		}
		multi := make([]zookeeper.Op, 0, 1+len(b.units)) // most units have one operation
		multi = append(multi, zookeeper.CheckOp(znode.ControllerEpochPath, w.epochVersion))
		for _, u := range b.units {
			for _, op := range units[u] {
				multi = append(multi, writeOp(op))
			}
		}
		ops = append(ops, zookeeper.MultiOp(multi...))
	}
	return w.zk.GoAll(ops)
}

// send sends the transactions and collects their results. left holds the units to resend, in
// order. lost reports a connection loss, and moved that the epoch check failed.
//
// A window follows only once the previous one has all its responses: otherwise it could
// travel on a new connection, and overtake transactions that were lost.
func (w *writer) send(ctx context.Context, units []core.Unit, todo []*batch, results []core.UnitResult) (left []int, lost, moved bool, err error) {
	var calls []*zookeeper.Call // in flight
	failed := false             // an earlier transaction must be retried, which may explain later failures
	for i, b := range todo {
		if len(calls) == 0 {
			if lost {
				left = append(left, b.units...)
				continue
			}
			if err := ctx.Err(); err != nil {
				return nil, false, false, err
			}
			calls = w.sendWindow(units, todo[i:])
		}

		r, err := calls[0].Wait(ctx)
		calls = calls[1:]

		var multi *zookeeper.MultiError
		switch {
		case err == nil:
			w.succeeded(units, b, r.Multi, results)
		case errors.As(err, &multi) && multi.Index == 0:
			// The first operation is the epoch check, whose failure ends the term (invariant 1).
			return nil, false, true, nil
		case errors.As(err, &multi):
			// After a rollback, a unit may fail only because it depends on one that was rolled
			// back. So its error does not count, and its whole transaction is resent.
			if failed {
				left = append(left, b.units...)
				continue
			}
			left = append(left, w.failed(units, b, multi, results)...)
			failed = len(b.units) > 1
		case errors.Is(err, zookeeper.ErrRequestTooLarge) && len(b.units) == 1:
			// A unit cannot be divided, so no retry would fit.
			results[b.units[0]] = core.UnitResult{Err: jute.ErrBadArguments}
		case errors.Is(err, zookeeper.ErrRequestTooLarge):
			left, failed = append(left, b.units...), true
		case errors.Is(err, jute.ErrConnectionLoss):
			left, lost = append(left, b.units...), true
		default:
			return nil, false, false, err
		}
	}
	return left, lost, false, nil
}

func (w *writer) succeeded(units []core.Unit, b *batch, multi []zookeeper.MultiResult, results []core.UnitResult) {
	at := 1 // after the check
	for _, u := range b.units {
		for _, op := range units[u] {
			if op.Kind == core.OpSet {
				results[u].Version = multi[at].Stat.Version
			}
			at++
		}
	}
}

// failed records which unit failed a transaction, and returns the others.
func (w *writer) failed(units []core.Unit, b *batch, e *zookeeper.MultiError, results []core.UnitResult) (left []int) {
	at := 1
	for _, u := range b.units {
		if e.Index >= at && e.Index < at+len(units[u]) {
			results[u] = core.UnitResult{Err: e.Err, Op: e.Index - at}
		} else {
			left = append(left, u)
		}
		at += len(units[u])
	}
	return left
}

func writeOp(op core.Op) zookeeper.Op {
	switch op.Kind {
	case core.OpCreate:
		return zookeeper.CreateOp(op.Path, op.Data, zookeeper.Persistent)
	case core.OpSet:
		return zookeeper.SetOp(op.Path, op.Data, op.Version)
	}
	return zookeeper.DeleteOp(op.Path, op.Version)
}
