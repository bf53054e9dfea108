package broker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/declare"
	"barnabas/internal/declare/spec"
	"barnabas/internal/interbroker"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"
)

// declaredRetryWait is how long startup waits for declared things that fail at first, as during
// the first election. They are then created in the background.
const declaredRetryWait = 5 * time.Second

// createDeclared holds up startup until what Bootstrap declares exists, unless that takes other brokers.
// A failure does not stop the broker, which may be serving all else.
func (b *Broker) createDeclared(ctx context.Context) error {
	if b.bootstrap.Declared == nil {
		return nil
	}

	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	began := time.Now()
	reported := ""
	retrying := func(err error) {
		if !declare.NeedsMoreBrokers(err) && time.Since(began) < declaredRetryWait {
			return
		}
		if err.Error() != reported {
			reported = err.Error()
			b.log.Warn("creation of declared resources is waiting", "err", err)
		}
		release()
	}

	creating, cancel := context.WithCancel(b.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		defer release()
		err := b.createMissing(creating, b.bootstrap.Declared, math.MaxInt64, retrying)
		if err != nil && creating.Err() == nil {
			b.log.Error("creation of declared resources failed", "err", err)
		}
	})

	// It calls the handlers and the registry, so it ends before they close.
	b.onClose("declared resources", func() error {
		cancel()
		running.Wait()
		return nil
	})

	select {
	case <-released:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// CreateMissing creates all that is declared and does not exist. It changes nothing else.
func (b *Broker) CreateMissing(ctx context.Context, declared *spec.Spec) error {
	return b.createMissing(ctx, declared, 0, func(error) {})
}

// CatchUp applies the changes to configs, credentials and ACLs that other brokers have made so far.
func (b *Broker) CatchUp(ctx context.Context) error {
	if err := b.configs.CatchUp(ctx); err != nil || b.authorizer == nil {
		return err
	}
	return b.authorizer.CatchUp(ctx)
}

func (b *Broker) createMissing(ctx context.Context, declared *spec.Spec, wait time.Duration, retrying func(error)) error {
	pool := b.peers.NewPool("declared")
	defer pool.Close()
	cluster := declare.Cluster{Kafka: ownRequests{b, pool}, Registry: b.ownRegistry}
	plan, err := declare.Apply(ctx, cluster, declared, declare.Options{
		CreateOnly: true,
		Wait:       wait,
		Done:       func(step declare.Step) { b.log.Info("created a declared resource", "step", step.String()) },
		Retrying:   retrying,
	})
	if err != nil {
		return err
	}
	err = b.CatchUp(ctx)
	for _, note := range plan.Notes {
		err = errors.Join(err, errors.New(note))
	}
	return err
}

func (b *Broker) ownRegistry(context.Context) (*sr.Client, error) {
	if b.registry == nil {
		return nil, declare.ErrNoRegistry
	}
	return sr.NewClient(sr.HTTPClient(b.registry.Local()))
}

// ownRequests serves the broker's own administrative requests without a login, and sends those
// that only the controller takes over the inter-broker listener.
type ownRequests struct {
	b    *Broker
	pool *interbroker.Pool
}

// Request implements kmsg.Requestor.
func (o ownRequests) Request(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	r.SetVersion(min(r.MaxVersion(), api.Lookup(r.Key()).Max))
	key := kmsg.Key(r.Key())
	forController := key == kmsg.AlterUserSCRAMCredentials || (key == kmsg.CreateTopics && o.b.api.Quorum == nil)
	controller := o.b.metadata.Cluster().ControllerID
	switch {
	case controller < 0:
		return nil, kerr.NotController
	case !forController || controller == o.b.info.ID:
		return o.b.api.LocalAudited(ctx, r, startupClientID)
	}
	response, err := o.pool.Request(ctx, controller, r)
	if err != nil {
		return nil, fmt.Errorf("%w: broker %d: %w", kerr.NotController, controller, err)
	}
	return response, nil
}
