package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/zk/jute"
)

// distantZooKeeper responds after a delay.
type distantZooKeeper struct {
	ZooKeeper
	delay time.Duration
}

func (z distantZooKeeper) Exists(ctx context.Context, _ string) (jute.Stat, bool, error) {
	select {
	case <-time.After(z.delay):
		return jute.Stat{}, true, nil
	case <-ctx.Done():
		return jute.Stat{}, false, ctx.Err()
	}
}

func TestAChangeStartsWithAnyTimeoutUnlessZooKeeperIsUnresponsive(t *testing.T) {
	for _, c := range []struct {
		timeoutMillis int32
		delay         time.Duration
		starts        bool
	}{
		{-1, 200 * time.Millisecond, true},
		{0, 200 * time.Millisecond, true},
		{1, 200 * time.Millisecond, true},
		{100, 200 * time.Millisecond, true},
		{1, 2 * time.Second, false},
		{3000, 2 * time.Second, true},
		{3000, 4 * time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &Broker{ZooKeeper: distantZooKeeper{delay: c.delay}}
			err := b.awaitZooKeeper(t.Context(), c.timeoutMillis).Err()
			if (err == nil) != c.starts {
				t.Errorf("timeout %d ms, ZooKeeper takes %v: error %v, want a start: %t", c.timeoutMillis, c.delay, err, c.starts)
			}
		})
	}
}
