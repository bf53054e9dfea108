package revocation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/security"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

const (
	// maxStored keeps the list of names well within one ZooKeeper response.
	maxStored    = 10000
	retryBackoff = time.Second
)

// Options are the parts of a broker that a Service uses.
type Options struct {
	ZooKeeper *zookeeper.Client
	Logger    *slog.Logger
	Metadata  *metadata.Cache
	Configs   *dynconfig.Watcher
	Tokens    *dynconfig.Tokens // nil if they are disabled
	Users     *security.Credentials
	// LogsInAs reports whether this broker connects to the others with a user's password.
	LogsInAs func(user string) bool
	// PeerLogsInAs reports whether another broker says that it does.
	PeerLogsInAs func(ctx context.Context, user string) bool
	// Cordoned reports whether a broker that is down takes no new replicas.
	Cordoned func(ctx context.Context, broker int32) (bool, error)
	// CloseRevoked closes the connections of revoked sessions, and counts them.
	CloseRevoked func() int
}

// Service stores revocations, and applies them to one broker.
type Service struct {
	o Options

	serial  semaphore.Semaphore // a lock that guards applied
	applied []string            // sorted paths
}

// Open skips the revocations that exist. The caller then applies the stored passwords, before it
// serves a client, and calls Run.
func Open(ctx context.Context, o Options) (*Service, error) {
	s := &Service{o: o, serial: semaphore.New(1)}
	var err error
	s.applied, err = s.list(ctx)
	return s, err
}

// Run applies new revocations until ctx ends.
func (s *Service) Run(ctx context.Context) {
	wake, cancel := s.o.ZooKeeper.Subscribe(znode.Revocations)
	defer cancel()
	failing := false
	for {
		var retry <-chan time.Time
		switch err := s.poll(ctx); {
		case err == nil:
			failing = false
		case ctx.Err() == nil && !errors.Is(err, jute.ErrSessionExpired): // the next session signals wake
			if !failing {
				s.o.Logger.Error("failed to apply revocations; retrying", "err", err)
			}
			failing = true
			retry = time.After(retryBackoff)
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-retry:
		}
	}
}

// CatchUp returns once every revocation that was stored before the call is applied.
func (s *Service) CatchUp(ctx context.Context) error {
	if err := s.o.ZooKeeper.Barrier(ctx); err != nil {
		return err
	}
	return s.poll(ctx)
}

// list returns the paths of the revocations, oldest first, and leaves a watch. It does not create
// their parent, so that a cluster which revokes nothing keeps Kafka's znodes.
func (s *Service) list(ctx context.Context) (paths []string, err error) {
	zk := s.o.ZooKeeper
	var names []string
	err = zk.Retry(ctx, func() error {
		_, exists, err := zk.ExistsW(ctx, znode.Revocations)
		if exists {
			names, _, err = zk.ChildrenW(ctx, znode.Revocations)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", znode.Revocations, err)
	}
	for _, name := range names {
		paths = append(paths, znode.Revocations+"/"+name)
	}
	slices.Sort(paths)
	return paths, nil
}

func (s *Service) poll(ctx context.Context) error {
	if err := s.serial.Acquire(ctx); err != nil {
		return err
	}
	defer s.serial.Release()

	stored, err := s.list(ctx)
	if err != nil {
		return err
	}
	fresh := slices.DeleteFunc(slices.Clone(stored), func(path string) bool {
		_, applied := slices.BinarySearch(s.applied, path)
		return applied
	})
	if err := s.applyAll(ctx, fresh); err != nil {
		return err
	}
	s.applied = stored
	return nil
}

func (s *Service) applyAll(ctx context.Context, paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	reads, err := s.o.ZooKeeper.GetMany(ctx, paths, false)
	if err != nil {
		return err
	}
	if err := s.o.Configs.CatchUp(ctx); err != nil { // invariant 1
		return err
	}
	var errs []error
	for i, r := range reads {
		err := r.Err
		if err == nil {
			err = s.apply(ctx, string(r.Data), r.Stat.Czxid)
		}
		// One user's failure must not leave the others connected.
		if err != nil && !errors.Is(r.Err, jute.ErrNoNode) {
			errs = append(errs, fmt.Errorf("%s: %w", paths[i], err))
		}
	}
	return errors.Join(errs...)
}

func (s *Service) apply(ctx context.Context, user string, zxid int64) error {
	s.o.Users.Revoke(user)
	closed := s.o.CloseRevoked()
	if s.o.Tokens != nil {
		if err := s.o.Tokens.DeleteOlder(ctx, "User:"+user, zxid); err != nil {
			return err
		}
		// The tokens could log in until now.
		s.o.Users.Revoke(user)
		closed += s.o.CloseRevoked()
	}
	s.o.Logger.Info("revoked earlier passwords and delegation tokens", "user", user, "closed_connections", closed)
	return nil
}

// store adds a revocation, and deletes the oldest beyond maxStored. A retry may add a second one, which does no harm.
func (s *Service) store(ctx context.Context, user string) error {
	zk := s.o.ZooKeeper
	stored, err := s.list(ctx)
	if err != nil {
		return err
	}
	for ; len(stored) >= maxStored; stored = stored[1:] {
		_ = zk.Delete(ctx, stored[0], zookeeper.AnyVersion) // the next revocation tries again
	}
	return zk.Retry(ctx, func() error {
		_, _, err := zk.CreateRecursive(ctx, znode.Revocations+"/"+znode.RevocationPrefix, []byte(user), zookeeper.PersistentSequential)
		return err
	})
}
