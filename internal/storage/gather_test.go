package storage

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/storage/gather"
	"barnabas/internal/sys/semaphore"
)

func TestALeaderGathersWholeBatchesAndThenFsyncsThem(t *testing.T) {
	plan := gather.Plan{Batch: 500, Enough: 2000, Wait: 20 * time.Millisecond}
	for name, c := range map[string]struct {
		sizes    []int // of values that arrive a millisecond apart
		waits    time.Duration
		ownFsync bool
	}{
		"a small batch":     {[]int{100}, 0, false},
		"a large batch":     {[]int{2000}, 0, true},
		"too few batches":   {[]int{600, 600}, plan.Wait, true},
		"enough of batches": {[]int{600, 600, 600}, 2 * time.Millisecond, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newRedoBroker(t)
				b.m.dirs[0].redo.meter.Fixed = plan

				waited := make(chan time.Duration, 1)
				for i, size := range c.sizes {
					_, err := b.l.Append(AppendRequest{Records: plain(t, 1, 0, strings.Repeat("v", size)), LogAppendTime: -1, DeferSync: true})
					must(t, err)
					if i == 0 {
						go func() {
							began := time.Now()
							b.l.Gather()
							waited <- time.Since(began)
						}()
					}
					<-time.After(time.Millisecond)
				}
				if got := <-waited; got != c.waits {
					t.Errorf("Gather took %v, want %v", got, c.waits)
				}
				if got := b.l.CommitEnd(); got != 2 {
					t.Errorf("CommitEnd before the commit = %d, want 2", got)
				}

				must(t, b.l.Commit(context.Background(), semaphore.New(1)))
				end := int64(2 + len(c.sizes))
				if got := b.l.FlushedOffset() == end; got != c.ownFsync {
					t.Errorf("the log has fsynced itself: %t, want %t", got, c.ownFsync)
				}
				b.wantAfterPowerLoss(end, false)
			})
		})
	}
}
