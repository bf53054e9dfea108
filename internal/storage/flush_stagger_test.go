package storage

import (
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/sys/vfs"
)

func TestLogsThatRollTogetherAreFlushedOverABoundedTime(t *testing.T) {
	for _, partitions := range []int{1, 20, 400} {
		synctest.Test(t, func(t *testing.T) {
			m, logs := running(t, vfs.NewMem(), partitions)
			defer m.Close()
			flushedAfter := func(d time.Duration) (n int) {
				pass(d)
				synctest.Wait()
				for _, l := range logs {
					n += int(l.FlushedOffset())
				}
				return n
			}
			for _, l := range logs {
				appendPlain(t, l, 1, 1000, "v")
				roll(t, l)
			}
			if n := flushedAfter(0); n != 1 {
				t.Errorf("%d of %d logs were flushed at once, want 1", n, partitions)
			}
			if n := flushedAfter(2 * min(staggerWindow, time.Duration(partitions)*staggerStep)); n != partitions {
				t.Errorf("only %d of %d logs were flushed in time", n, partitions)
			}
		})
	}
}
