package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"barnabas/internal/zk/znode"
)

func TestAPreloadedContextRepeatsNoRead(t *testing.T) {
	run(t, func(h *harness) {
		s := NewStore(h.zk)
		var lookups []Lookup
		for i := range preloadWindow + 1 {
			lookups = append(lookups, ExistenceOf(fmt.Sprint("/missing", i)), ExistenceOf(znode.Topics))
		}

		before := h.zk.Counters().Latency.Snapshot().Count
		ctx := s.Preload(h.Context(), lookups)
		for _, l := range lookups {
			if _, exists, err := s.Exists(ctx, l.path); err != nil || exists != (l.path == znode.Topics) {
				h.Fatalf("%s exists = %t, %v; want %t", l.path, exists, err, l.path == znode.Topics)
			}
			_, err := s.Children(ctx, znode.Topics)
			h.must(err)
		}

		// The distinct lookups have one sync, and the read that was not listed has another.
		if sent, want := h.zk.Counters().Latency.Snapshot().Count-before, int64(1+preloadWindow+2+2); sent != want {
			h.Errorf("sent %d requests, want %d", sent, want)
		}
	})
}

func TestAFailedPreloadReportsNoZnodeAsMissing(t *testing.T) {
	run(t, func(h *harness) {
		s := NewStore(h.zk)
		h.partition(true)
		short, cancel := context.WithTimeout(h.Context(), sessionTimeout/10)
		defer cancel()

		ctx := s.Preload(short, []Lookup{ExistenceOf(znode.Topics)})
		if _, _, err := s.Exists(ctx, znode.Topics); !errors.Is(err, context.DeadlineExceeded) {
			h.Errorf("error = %v, want a timeout", err)
		}

		h.partition(false)
		if _, exists, err := s.Exists(context.WithoutCancel(ctx), znode.Topics); !exists {
			h.Errorf("after the partition: exists = false, error %v", err)
		}
	})
}

func TestAnUpdateIgnoresWhatWasPreloaded(t *testing.T) {
	run(t, func(h *harness) {
		s, e := NewStore(h.zk), znode.BrokerConfig(1)
		ctx := s.Preload(h.Context(), []Lookup{DataOf(e.Path())})
		for _, key := range []string{"a", "b"} {
			h.must(s.UpdateConfig(ctx, e, func(c Config) (map[string]string, error) {
				c.Props[key] = "1"
				return c.Props, nil
			}))
		}

		if c, err := s.Config(h.Context(), e); len(c.Props) != 2 {
			h.Errorf("config = %v, error %v, want both keys", c.Props, err)
		}
	})
}
