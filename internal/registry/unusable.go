package registry

import (
	"context"
	"errors"
	"sync/atomic"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// protectingValidation makes run reject a schema that brokers cannot compile, if a topic checks payloads by its subject.
// Only ZooKeeper has the configs of every topic, and a decision may do no I/O. So the first decision assumes
// that the topic checks, and is made again in the rare case that this has mattered and was wrong.
func (r *Registry) protectingValidation(run runFunc, route *route) runFunc {
	return func(ctx context.Context, op operation) (any, error) {
		var rejected atomic.Pointer[catalog.Unusable] // a write may decide again on another goroutine
		strict := op
		strict.decide = func(q *catalog.Request) (any, error) {
			rejected.Store(nil)
			q.RejectsUnusable = func(unusable catalog.Unusable) bool {
				rejected.Store(&unusable)
				return true
			}
			return op.decide(q)
		}

		response, rejection := run(ctx, strict)
		unusable := rejected.Load()
		if unusable == nil {
			return response, rejection
		}

		switch checks, err := r.checksPayloadsBy(ctx, *unusable); {
		case err != nil:
			return nil, catalog.Errorf(catalog.Timeout, "Brokers cannot validate by this schema, and cannot find out whether a topic needs that: %v", err)
		case checks:
			return response, rejection
		}

		response, err := run(ctx, op)
		if err == nil && route.changes() {
			r.o.Logger.Warn("registered a schema by which brokers cannot validate payloads", "subject", unusable.Subject)
		}
		return response, err
	}
}

// checksPayloadsBy reports whether the topic after which a subject is named checks payloads by it, in any context.
func (r *Registry) checksPayloadsBy(ctx context.Context, unusable catalog.Unusable) (bool, error) {
	topic := unusable.Topic()
	if !topicname.IsLegal(topic) {
		return false, nil
	}

	// The request before this one may have turned validation on, through another broker.
	zk := r.store.cluster.ZooKeeper
	if err := zk.Barrier(ctx); err != nil {
		return false, err
	}
	data, _, err := zk.Get(ctx, znode.TopicConfig(topic).Path())
	if errors.Is(err, jute.ErrNoNode) {
		return false, nil
	} else if err != nil {
		return false, err
	}

	// Brokers apply what is valid among the configs, and so does this.
	overrides, _ := znode.DecodeConfig(data)
	applied, _ := r.o.Config.Load().Topic(overrides)
	return unusable.IsNeededBy(applied.Schemas), nil
}
