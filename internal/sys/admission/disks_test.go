package admission

import (
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"barnabas/internal/sys/vfs"
)

func TestAWriteDoesNotQueueBehindFsyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int32
		release := make(chan struct{})
		slow := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
			if op == vfs.OpSync {
				begun.Add(1)
				<-release
			}
			return nil
		})
		disks := quiet().Disks(slow, []string{"/data"})
		if err := disks.MkdirAll("/data", 0o700); err != nil {
			t.Fatal(err)
		}
		f, err := disks.OpenFile("/data/segment", os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		var syncing sync.WaitGroup
		for range 2 * maxDiskWrites {
			syncing.Go(func() {
				if err := f.Sync(); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if got := begun.Load(); got != maxDiskSyncs {
			t.Errorf("%d fsyncs run at once, want %d", got, maxDiskSyncs)
		}
		if _, err := f.WriteAt([]byte("record"), 0); err != nil { // a wait would deadlock
			t.Error(err)
		}
		close(release)
		syncing.Wait()
	})
}
