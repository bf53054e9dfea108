package origin

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

const (
	// acceptWait is how long a broker waits to be accepted by another before it asks for an operator.
	acceptWait    = 2 * time.Second
	retryInterval = 250 * time.Millisecond
)

var (
	// ErrPending means that it is too early to say whether the disks are a copy.
	ErrPending = errors.New("this broker's disks have not been confirmed yet")
	// ErrCopy means that no confirmed broker has accepted this one.
	ErrCopy = errors.New("this cluster runs on copied, moved or replaced disks")
)

// Options are the arguments of [NewGuard].
type Options struct {
	BrokerID  int32
	Config    *config.Dynamic
	ZooKeeper *zookeeper.Client
	Logger    *slog.Logger
}

// Guard knows whether a broker is confirmed.
type Guard struct {
	o                   Options
	confirmed, approved atomic.Bool
	rejection           atomic.Pointer[error]
}

// NewGuard returns a Guard that reports ErrPending until [Guard.Run].
func NewGuard(o Options) *Guard { return &Guard{o: o} }

// Check returns nil if the broker is confirmed, and otherwise ErrPending, or ErrCopy with the remedy.
func (g *Guard) Check() error {
	if g.confirmed.Load() {
		return nil
	}
	if err := g.rejection.Load(); err != nil {
		return *err
	}
	return ErrPending
}

// Await is [Guard.Check], but returns ErrPending only if ctx ends.
func (g *Guard) Await(ctx context.Context) error {
	for errors.Is(g.Check(), ErrPending) && ctx.Err() == nil {
		pacing.Sleep(ctx, retryInterval/10)
	}
	return g.Check()
}

// Approve has the broker confirmed shortly, since an operator has taken over with another token.
func (g *Guard) Approve() { g.approved.Store(true) }

// Remedy tells an operator how to take over.
func Remedy(token string) string {
	return fmt.Sprintf("If this is no drill and any other copy is stopped for good, run: barnabas configs --alter "+
		"--entity-type brokers --entity-default --add-config %s=%s", config.TierTakeover, problem.Quote(token))
}

// Run gets the ids of this broker's directories confirmed, and then accepts other brokers until ctx ends.
func (g *Guard) Run(ctx context.Context, ids []string) {
	changed, unsubscribe := g.o.ZooKeeper.Subscribe(znode.OriginsPath)
	defer unsubscribe()
	for began := time.Now(); ctx.Err() == nil; {
		token, err := g.update(ctx, ids)
		switch late := time.Since(began) >= acceptWait; {
		case g.confirmed.Load():
		case err == nil && token == "":
			if g.confirmed.Store(true); g.rejection.Load() != nil {
				g.o.Logger.Info("this broker's disks are confirmed; resuming tiered storage and the backup")
			}
		case late && err == nil:
			g.reject(fmt.Errorf("%w. %s", ErrCopy, Remedy(token)))
		case late && ctx.Err() == nil:
			g.reject(fmt.Errorf("ZooKeeper: updating %s: %w", znode.OriginsPath, err))
		}
		var retry <-chan time.Time
		if err != nil || !g.confirmed.Load() {
			retry = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}

func (g *Guard) reject(err error) {
	if old := g.rejection.Swap(&err); old == nil || errors.Is(*old, ErrCopy) != errors.Is(err, ErrCopy) {
		g.o.Logger.Warn("only reading tiered storage and the backup", "err", err)
	}
}

// update brings the znode up to date and watches it. It returns no token if this broker is confirmed.
func (g *Guard) update(ctx context.Context, ids []string) (token string, _ error) {
	zk := g.o.ZooKeeper
	data, stat, err := zk.GetW(ctx, znode.OriginsPath)
	if errors.Is(err, jute.ErrNoNode) {
		first := znode.Origins{g.o.BrokerID: {Confirmed: ids}}
		_, _, err = zk.Create(ctx, znode.OriginsPath, first.Encode(), zookeeper.Persistent)
		if err == nil || errors.Is(err, jute.ErrNodeExists) {
			data, stat, err = zk.GetW(ctx, znode.OriginsPath)
		}
	}
	if err != nil {
		return "", err
	}

	all := znode.DecodeOrigins(data)
	own := all[g.o.BrokerID]
	recorded := slices.ContainsFunc(ids, func(id string) bool { return slices.Contains(own.Confirmed, id) })
	requested := own.Token != "" && slices.Equal(own.Pending, ids)
	approved := g.approved.Load() || (requested && g.o.Config.Load().String(config.TierTakeover) == own.Token)
	switch {
	case recorded, approved, g.confirmed.Load():
		for id, other := range all {
			if other.Token != "" {
				all[id] = znode.Origin{Confirmed: other.Pending}
			}
		}
		if !g.confirmed.Load() || len(own.Confirmed) == 0 { // later, the entry may be a successor's
			all[g.o.BrokerID] = znode.Origin{Confirmed: ids}
		}
	case !requested: // a new token, since the property is copied with the disks
		all[g.o.BrokerID] = znode.Origin{Confirmed: own.Confirmed, Pending: ids, Token: rand.Text()}
	}

	if next := all.Encode(); !bytes.Equal(next, data) {
		_, err = zk.Set(ctx, znode.OriginsPath, next, stat.Version)
	}
	return all[g.o.BrokerID].Token, err
}
