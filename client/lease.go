package client

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// sessionLease knows until when a consumer's ZooKeeper session is certainly alive (invariant 4).
// A response proves that the session lasts for a session timeout from when the request was sent.
// The lease takes two thirds of that, which leaves time for a commit to arrive.
//
// One goroutine, which Consumer.run owns, renews it.
type sessionLease struct {
	zk      *zookeeper.Client
	renewed func() // wakes those who found the lease invalid
	origin  time.Time
	wake    wakeup.Signal

	session atomic.Int64 // the one that owns the partitions
	until   atomic.Int64 // nanoseconds after origin
}

func newSessionLease(zk *zookeeper.Client, renewed func()) *sessionLease {
	return &sessionLease{zk: zk, renewed: renewed, origin: time.Now(), wake: wakeup.NewSignal()}
}

// valid reads the clock, since a timer would fire too late after a pause of the process.
func (l *sessionLease) valid() bool { return int64(time.Since(l.origin)) < l.until.Load() }

// earliestExpiry returns the time from which another member may own the partitions.
func (l *sessionLease) earliestExpiry() time.Time {
	return l.origin.Add(time.Duration(l.until.Load()) + l.zk.SessionTimeout()/3)
}

// suspend ends the lease until ZooKeeper responds again.
func (l *sessionLease) suspend() { l.until.Store(0) }

// follow moves the lease to a new session.
func (l *sessionLease) follow(session int64) {
	l.session.Store(session)
	l.renewSoon()
}

func (l *sessionLease) renewSoon() {
	l.wake.Wake()
}

func (l *sessionLease) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-time.After(l.zk.SessionTimeout() / 4):
		}
		_ = l.renew(ctx) // after a failure the lease runs out
	}
}

func (l *sessionLease) renew(ctx context.Context) error {
	sent := time.Since(l.origin)
	// Unlike a read, a sync reaches the leader, which is the server that expires sessions.
	if err := l.zk.Sync(ctx, "/"); err != nil {
		return err
	}
	if l.zk.SessionID() != l.session.Load() {
		return jute.ErrSessionExpired
	}
	l.until.Store(int64(sent + l.zk.SessionTimeout()*2/3))
	l.renewed()
	return nil
}

// confirm returns nil once the lease is valid, or ErrNotOwner.
func (l *sessionLease) confirm(ctx context.Context) error {
	for !l.valid() {
		if err := l.zk.Retry(ctx, func() error { return l.renew(ctx) }); err != nil {
			return fmt.Errorf("%w: ZooKeeper has not confirmed the session: %w", ErrNotOwner, err)
		}
	}
	return nil
}
