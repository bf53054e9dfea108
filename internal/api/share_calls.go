package api

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareStateTopic is the topic of the share coordinators.
const ShareStateTopic = "__share_group_state"

// ShareStates runs the share coordinators of this broker.
type ShareStates = coordinator.Runtime[*share.Machine]

// Shares holds the dependencies of the handlers for share groups.
type Shares struct {
	States   *ShareStates
	Delivery *delivery.Manager
	Config   func(group string) *config.Group
	// Send and Produce reach another broker. They have separate connections, so that a slow
	// dead-letter topic does not delay acknowledgements.
	Send, Produce func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
}

// IsShareAPI reports whether an API is served only while share groups are enabled.
func IsShareAPI(key int16) bool {
	return key >= 76 && key <= 79 || key >= 83 && key <= 87 || key >= 90 && key <= 92
}

// shareProtocol is consumerProtocol for the requests that write a share group's records.
func (b *Broker) shareProtocol(joins bool) wire.Code {
	if !b.Config.Load().Shares() {
		return wire.UnsupportedVersion
	}
	return b.onlyBarnabas(joins)
}

// await runs a coordinator call and waits for its outcome.
func await(ctx context.Context, call func(coordinator.Caller)) (any, wire.Code) {
	return startCall(call)(ctx)
}

// startCall runs a coordinator call and returns the function that waits for its outcome.
func startCall(call func(coordinator.Caller)) func(context.Context) (any, wire.Code) {
	type outcome struct {
		response any
		code     wire.Code
	}
	done := make(chan outcome, 1)
	call(&callback{respond: func(r any) { done <- outcome{response: r} }, fail: func(code wire.Code) { done <- outcome{code: code} }})
	return func(ctx context.Context) (any, wire.Code) {
		select {
		case o := <-done:
			return o.response, timeoutAs(o.code, wire.CoordinatorNotAvailable)
		case <-ctx.Done():
			return nil, wire.CoordinatorNotAvailable
		}
	}
}

// eachAtOnce calls f for 0 to n-1, a bounded number at a time.
func eachAtOnce(n int, f func(i int)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, 16) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				f(i)
			}
		})
	}
	workers.Wait()
}

// applyShareOp runs op if this broker is its coordinator.
func (b *Broker) applyShareOp(ctx context.Context, op *share.Op) share.Result {
	result := b.runShareOp(ctx, op)
	// Without the epochs of the leader's log, the state could not be checked against it.
	if op.Kind == share.Read && result.Code == wire.FencedLeaderEpoch && len(op.Epochs) > 0 {
		return b.readAfterRestore(ctx, *op)
	}
	return result
}

func (b *Broker) runShareOp(ctx context.Context, op *share.Op) share.Result {
	topic := b.Metadata.Topic(ShareStateTopic)
	if topic == nil || len(topic.Partitions) == 0 {
		return share.Result{Code: wire.NotCoordinator}
	}
	r, code := await(ctx, func(c coordinator.Caller) {
		b.Shares.States.Do(b.coordinatorPartition(topic, op.Key.String()), c, func(m *share.Machine, now time.Time, out *coordinator.Effects) {
			m.Apply(op, c, now, out)
		})
	})
	if code != wire.None {
		return share.Result{Code: code}
	}
	result := r.(share.Result)
	if result.Rewound > 0 {
		b.Log.Warn("a log has lost its tail; the share group continues from where the logs diverge",
			"group", op.Key.Group, "topic_id", op.Key.Topic.String(), "partition", op.Key.Partition,
			"start_offset", result.Start, "offsets_lost", result.Rewound)
	}
	return result
}

// shareOp runs op on its coordinator, and follows that to other brokers until ctx ends.
func (b *Broker) shareOp(ctx context.Context, op *share.Op) share.Result {
	return b.shareOpWhile(ctx, op, func() bool { return true })
}

// shareOpWhile is shareOp that asks before each attempt whether op is still wanted.
func (b *Broker) shareOpWhile(ctx context.Context, op *share.Op, wanted func() bool) share.Result {
	for pause := 5 * time.Millisecond; wanted(); pause = min(2*pause, 200*time.Millisecond) {
		r := b.tryShareOp(ctx, op)
		if r.Code != wire.NotCoordinator && r.Code != wire.CoordinatorNotAvailable && r.Code != wire.CoordinatorLoadInProgress {
			return r
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return share.Result{Code: wire.CoordinatorNotAvailable}
		}
	}
	return share.Result{Code: wire.NotCoordinator}
}

func (b *Broker) tryShareOp(ctx context.Context, op *share.Op) share.Result {
	unavailable := share.Result{Code: wire.CoordinatorNotAvailable}
	topic := b.Metadata.Topic(ShareStateTopic)
	if topic == nil || len(topic.Partitions) == 0 {
		return unavailable
	}
	p := topic.Partition(b.coordinatorPartition(topic, op.Key.String()))
	switch {
	case p == nil || p.Leader < 0:
		return unavailable
	case p.Leader == b.ID:
		return b.applyShareOp(ctx, op)
	}
	response, err := b.Shares.Send(ctx, p.Leader, shareStateRequest(op))
	if err != nil {
		return unavailable
	}
	return shareStateResult(response)
}

// ReadShareState is delivery.Options.Read.
func (b *Broker) ReadShareState(ctx context.Context, k delivery.Key, leader delivery.Stored) (delivery.Stored, wire.Code) {
	if b.Metadata.Topic(ShareStateTopic) == nil {
		return delivery.Stored{}, wire.InvalidRequest // no group was ever assigned anything
	}
	r := b.shareOp(ctx, &share.Op{Kind: share.Read, Key: k, Stored: leader})
	return r.Stored, r.Code
}

// WriteShareState is delivery.Options.Write.
func (b *Broker) WriteShareState(ctx context.Context, k delivery.Key, change delivery.Stored) wire.Code {
	return b.shareOp(ctx, &share.Op{Kind: share.Write, Key: k, Stored: change}).Code
}

// PruneShareState deletes the superseded records of a share coordinator, in the background.
func (b *Broker) PruneShareState(partition int32, below int64) {
	b.Go(func(context.Context) {
		p := b.Replicas.Partition(wire.TopicPartition{Topic: ShareStateTopic, Partition: partition})
		if p == nil {
			return
		}
		log, code := p.Leading(-1)
		if code != wire.None {
			return
		}
		if _, err := log.DeleteRecordsTo(below); err != nil {
			b.Log.Warn("failed to prune the share state topic", "partition", partition, "err", err)
			return
		}
		p.StartMoved()
	})
}

// PerformShareWork executes a group's work in the background. c gets the response of
// groups.Machine.ShareWorkDone.
func (b *Broker) PerformShareWork(w *groups.ShareWork, c coordinator.Caller) {
	started := b.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, groups.ShareWorkTimeout)
		defer cancel()
		b.executeShareWork(ctx, w)
		b.atGroup(w.Group, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) { m.ShareWorkDone(w, c, out) })
	})
	if !started {
		c.Fail(wire.NotCoordinator)
	}
}

// ensureShareStateTopic reports whether the topic exists or is being created.
func (b *Broker) ensureShareStateTopic(ctx context.Context) bool {
	return b.Metadata.Topic(ShareStateTopic) != nil || b.createAutomatically(ctx, []string{ShareStateTopic})[0] == wire.LeaderNotAvailable
}

// CheckShareOffsets looks for a group's lost offsets in the background, and has them
// initialized at offset 0: records may be delivered again, but none is skipped.
func (b *Broker) CheckShareOffsets(check *groups.ShareCheck, c coordinator.Caller) {
	b.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, groups.ShareWorkTimeout)
		defer cancel()
		var lost []groups.ShareChange
		available := b.ensureShareStateTopic(ctx)
		for _, t := range check.Topics {
			missing := make([]bool, len(t.Partitions))
			eachAtOnce(len(missing), func(i int) {
				op := &share.Op{Kind: share.Summarize, Key: delivery.Key{Group: check.Group, Topic: t.ID, Partition: t.Partitions[i]}}
				r := b.shareOpWhile(ctx, op, func() bool { return available && ctx.Err() == nil })
				missing[i] = r.Code == wire.None && r.StateEpoch == 0 && r.Start < 0
			})
			for i, p := range t.Partitions {
				if missing[i] {
					lost = append(lost, groups.ShareChange{ID: t.ID, Name: t.Name, Partition: p})
				}
			}
		}
		b.atGroup(check.Group, c, func(m *groups.Machine, now time.Time, out *coordinator.Effects) {
			m.ShareCheckDone(check, lost, c, now, out)
		})
	})
}

func (b *Broker) executeShareWork(ctx context.Context, w *groups.ShareWork) {
	unavailable := len(w.Changes) > 0 && !b.ensureShareStateTopic(ctx)
	coordinating := func() bool {
		partition, ok := b.groupPartition(w.Group)
		_, loaded := b.Groups.Leads(partition)
		return ok && loaded
	}
	eachAtOnce(len(w.Changes), func(i int) {
		c := &w.Changes[i]
		op := &share.Op{Kind: share.Initialize, Key: delivery.Key{Group: w.Group, Topic: c.ID, Partition: c.Partition}}
		if op.StateEpoch, op.Start = w.Epoch, c.Start; c.Delete {
			op.Kind = share.Delete
		}
		if c.Code = wire.CoordinatorNotAvailable; !unavailable && ctx.Err() == nil {
			c.Code = b.shareOpWhile(ctx, op, coordinating).Code
		}
		switch restores := !c.Delete && w.Epoch == groups.RestoreEpoch; {
		case restores && c.Code == wire.FencedStateEpoch: // the offsets exist after all
			c.Code = wire.None
		case c.Code == wire.FencedStateEpoch: // a retry will be under a later epoch
			c.Code, c.Fence = wire.CoordinatorNotAvailable, b.shareOp(ctx, &share.Op{Kind: share.Summarize, Key: op.Key}).StateEpoch
		case restores && c.Code == wire.None:
			b.Log.Warn("the state of a share partition was lost; delivering from the log start offset", "group", w.Group, "topic", c.Name, "partition", c.Partition)
		}
	})
	var failed error
	for _, c := range w.Changes {
		if c.Code != wire.None && !errors.Is(ctx.Err(), context.Canceled) {
			failed = c.Code
		}
	}
	if failed != nil {
		b.Log.Warn("failed to change the offsets of a share group", "group", w.Group, "err", failed)
	}
}

// administerShares begins work on a share group, executes it and returns it.
func (b *Broker) administerShares(ctx context.Context, id string, begin func(*groups.Machine, coordinator.Caller, time.Time, *coordinator.Effects)) (*groups.ShareWork, *Error) {
	r, code := await(ctx, func(c coordinator.Caller) {
		b.atGroup(id, c, func(m *groups.Machine, now time.Time, out *coordinator.Effects) { begin(m, c, now, out) })
	})
	if rejected, ok := r.(groups.ShareRejection); ok {
		return nil, reject(rejected.Code, rejected.Message)
	}
	w, _ := r.(*groups.ShareWork)
	if code == wire.None {
		if r, code = await(ctx, func(c coordinator.Caller) { b.PerformShareWork(w, c) }); code == wire.None {
			code = r.(wire.Code)
		}
	}
	if code != wire.None {
		return nil, reject(code, "")
	}
	return w, nil
}

// deleteGroup deletes a group of any type. c gets a wire.Code.
func (b *Broker) deleteGroup(id string, c coordinator.Caller) {
	first := &callback{fail: c.Fail, respond: func(r any) {
		switch r := r.(type) {
		case *groups.ShareWork:
			b.PerformShareWork(r, c)
		case groups.ShareRejection:
			c.Respond(r.Code)
		default:
			c.Respond(r)
		}
	}}
	b.atGroup(id, first, func(m *groups.Machine, now time.Time, out *coordinator.Effects) {
		if m.HasShareGroup(id) {
			m.DeleteShareGroup(id, first, now, out)
		} else {
			m.Delete(id, first, out)
		}
	})
}
