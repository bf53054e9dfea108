package balancer

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// capacityInterval is the time between checks of this broker's disks.
const capacityInterval = 30 * time.Second

// Publish keeps this broker's znodes under /barnabas_cordoned up to date until ctx ends.
// They are persistent, so that a restart opens no window for new partitions.
func (s *Service) Publish(ctx context.Context) {
	changed := wakeup.NewSignal()
	defer s.o.Config.Subscribe(func(_, _ *config.Broker) { changed.Wake() })()

	published := map[string]bool{}
	for {
		cordoned, full := s.o.Capacity()
		pause := capacityInterval
		for _, mark := range []struct {
			path string
			set  bool
		}{{znode.CordonedPath(s.o.BrokerID), cordoned}, {znode.FullPath(s.o.BrokerID), full}} {
			if was, known := published[mark.path]; known && was == mark.set {
				continue
			}

			// A write that fails may still have taken effect, so the mark is unknown until one succeeds.
			delete(published, mark.path)
			if err := s.mark(ctx, mark.path, mark.set); err != nil {
				s.o.Logger.Debug("failed to publish cordon; retrying", "path", mark.path, "err", err)
				pause = retryInterval
				continue
			}
			published[mark.path] = mark.set
		}

		select {
		case <-changed:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// mark creates or deletes a znode. It reads first, because usually nothing is to be written.
func (s *Service) mark(ctx context.Context, path string, set bool) error {
	_, exists, err := s.backend.store.Exists(ctx, path)
	switch {
	case err != nil || exists == set:
	case set:
		err = s.backend.store.CreateRecursive(ctx, path, nil)
	default:
		err = s.backend.store.Delete(ctx, path, zookeeper.AnyVersion)
	}
	if errors.Is(err, jute.ErrNodeExists) || errors.Is(err, jute.ErrNoNode) {
		return nil
	}
	return err
}
