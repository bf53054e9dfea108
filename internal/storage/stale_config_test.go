package storage

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/sys/vfs"
)

// smallDisk has 400 MB, of which a test sets how much is free.
type smallDisk struct {
	vfs.FS
	free atomic.Int64
}

func (d *smallDisk) Free(string) (int64, int64, error) { return d.free.Load(), 400 << 20, nil }

func TestStaleRetentionAppliesBeforeTheDiskFills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &smallDisk{FS: vfs.NewMem()}
		disk.free.Store(300 << 20)
		o := options(t, disk, newClock())
		o.Manual, o.Now = false, time.Now
		var reachable atomic.Bool
		o.ConfirmConfig = func() bool {
			if reachable.Load() {
				return true
			}
			<-time.After(10 * time.Second)
			return false
		}
		m := open(t, o)
		defer m.Close()
		l := create(t, m, topicConfig(t, "segment.bytes", "1000", "retention.bytes", "2000", "retention.ms", "-1"))
		fill := func() {
			for range 20 {
				appendPlain(t, l, 1, 1000, strings.Repeat("v", 800))
			}
			l.SetHighWatermark(l.EndOffset())
		}
		fill()
		<-time.After(time.Hour)
		if l.StartOffset() != 0 {
			t.Fatal("deleted with a stale config while there is disk space")
		}

		disk.free.Store(90 << 20)
		<-time.After(2 * time.Second)
		if l.Size() > 3000 || l.DiskFull() {
			t.Fatalf("%d bytes remain on a disk that is low on space", l.Size())
		}
		for name := range list(t, disk, part) {
			if awaitsRemoval(name) {
				t.Error(name, "still takes disk space")
			}
		}

		reachable.Store(true)
		<-time.After(time.Hour)
		if m.mayUseStaleConfig(l.dir(), time.Now()) {
			t.Error("the config still counts as stale")
		}
	})
}
