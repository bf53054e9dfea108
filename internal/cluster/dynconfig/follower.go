package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"barnabas/internal/sys/semaphore"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

const (
	// notificationRetention is how long a notification is kept, as in Kafka.
	notificationRetention = 15 * time.Minute
	// retryBackoff is the delay before a failed read is retried.
	retryBackoff = time.Second
)

// FollowerOptions configure a Follower. The callbacks never run concurrently,
// and their reads are at least as recent as the notifications.
type FollowerOptions struct {
	ZooKeeper *zookeeper.Client
	Logger    *slog.Logger
	// Path is the parent of the notifications. It is created if it is missing.
	Path string
	// Prefix is a notification's name without its sequence number.
	Prefix string
	// Reload reads the entire state. It is called first, and again whenever
	// notifications may have been missed. It is retried after an error.
	Reload func(ctx context.Context) error
	// Changed receives the data of new notifications, oldest first. After an
	// error they are delivered again.
	Changed func(ctx context.Context, notifications [][]byte) error
}

// Follower follows a znode whose sequential children announce changes, such as
// /config/changes or /kafka-acl-changes.
type Follower struct {
	o FollowerOptions

	serial  semaphore.Semaphore // guards the fields below
	session int64               // of the last Reload
	parent  int64               // czxid of Path at the last Reload
	next    int64               // sequence number of the first notification not yet applied
}

// NewFollower returns a Follower that has read nothing yet.
func NewFollower(o FollowerOptions) *Follower {
	return &Follower{o: o, serial: semaphore.New(1)}
}

// CatchUp returns once every change announced before the call is applied. It may
// be called before and during Run.
func (f *Follower) CatchUp(ctx context.Context) error {
	if err := f.o.ZooKeeper.Barrier(ctx); err != nil {
		return err
	}
	_, err := f.poll(ctx)
	return err
}

// Run applies changes and purges old notifications until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	wake, cancel := f.o.ZooKeeper.Subscribe(f.o.Path)
	defer cancel()
	logged := ""
	for {
		var retry <-chan time.Time
		paths, err := f.poll(ctx)
		switch {
		case err == nil:
			logged = ""
			f.purge(ctx, paths)
		case ctx.Err() == nil && !errors.Is(err, jute.ErrSessionExpired): // the next session signals wake
			retry = time.After(retryBackoff)
			if err.Error() != logged {
				logged = err.Error()
				f.o.Logger.Error("failed to process change notifications; retrying", "path", f.o.Path, "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-retry:
		}
	}
}

// poll applies new notifications and leaves a watch. It returns the paths of all
// notifications, oldest first.
func (f *Follower) poll(ctx context.Context) (paths []string, err error) {
	err = f.serial.Do(ctx, func() error {
		session := f.o.ZooKeeper.SessionID()
		names, stat, err := f.list(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", f.o.Path, err)
		}

		var fresh []string
		for _, name := range names {
			if number, err := znode.Sequence(name, f.o.Prefix); err == nil {
				paths = append(paths, f.o.Path+"/"+name)
				if number >= f.next {
					fresh = append(fresh, f.o.Path+"/"+name)
				}
			}
		}

		// Cversion counts creations and deletions; sequence numbers count creations.
		next := (int64(stat.Cversion) + int64(stat.NumChildren)) / 2
		if session == f.session && stat.Czxid == f.parent && next == f.next+int64(len(fresh)) {
			err = f.deliver(ctx, fresh)
		} else {
			err = f.reload(ctx)
		}

		// The position advances only on success, so that the next poll repeats what could not be applied.
		if err == nil {
			f.session, f.parent, f.next = session, stat.Czxid, next
		}
		return err
	})
	return paths, err
}

func (f *Follower) list(ctx context.Context) (names []string, stat jute.Stat, err error) {
	zk := f.o.ZooKeeper
	list := func() error {
		names, stat, err = zk.ChildrenW(ctx, f.o.Path)
		return err
	}
	if err = zk.Retry(ctx, list); errors.Is(err, jute.ErrNoNode) {
		if err = zk.EnsurePaths(ctx, f.o.Path); err == nil {
			err = zk.Retry(ctx, list)
		}
	}
	slices.Sort(names)
	return names, stat, err
}

func (f *Follower) reload(ctx context.Context) error {
	if err := f.o.ZooKeeper.Barrier(ctx); err != nil {
		return err
	}
	return f.o.Reload(ctx)
}

func (f *Follower) deliver(ctx context.Context, paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	reads, err := f.o.ZooKeeper.GetMany(ctx, paths, false)
	if err != nil {
		return err
	}
	notifications := make([][]byte, len(reads))
	for i, r := range reads {
		if r.Err != nil { // purged or unreadable: anything may have changed
			return f.reload(ctx)
		}
		notifications[i] = r.Data
	}
	return f.o.Changed(ctx, notifications)
}

// purge deletes expired notifications. Age is measured against the newest one,
// so that the broker's clock plays no part.
func (f *Follower) purge(ctx context.Context, paths []string) {
	if len(paths) < 2 {
		return
	}
	zk := f.o.ZooKeeper
	newest, ok, err := zk.Exists(ctx, paths[len(paths)-1])
	if err != nil || !ok {
		return
	}
	for _, path := range paths {
		stat, ok, err := zk.Exists(ctx, path)
		if err != nil || ok && newest.Ctime-stat.Ctime < notificationRetention.Milliseconds() {
			return
		}
		_ = zk.Delete(ctx, path, zookeeper.AnyVersion) // other brokers purge too
	}
}
