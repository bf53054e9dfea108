package storage

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

func TestALowerRetentionFreesAFullDiskWithinSeconds(t *testing.T) {
	for delay, keepsFiles := range map[string]bool{"60000": false, "3600000": true} {
		disk := &smallDisk{FS: vfs.NewMem()}
		disk.free.Store(300 << 20)
		c := newClock()
		m := open(t, options(t, disk, c))
		l := tenRecords(t, m)
		m.Tick(c.advance(time.Hour)) // the next regular check is minutes away

		l.SetConfig(topicConfig(t, "retention.bytes", "1", "retention.ms", "-1", "file.delete.delay.ms", delay))
		m.Tick(c.advance(5 * time.Second))
		if l.StartOffset() != 100 {
			t.Fatal("retention ran early on a disk with space")
		}
		disk.free.Store(10 << 20)
		m.Tick(c.advance(5 * time.Second))
		kept := false
		for name := range list(t, disk, l.path()) {
			kept = kept || (strings.HasSuffix(name, layout.DeletedSuffix) && !manifest.IsMarker(name))
		}
		if l.StartOffset() == 100 || kept != keepsFiles {
			t.Errorf("with a delay of %s ms, the log starts at %d, and deleted files remain: %t", delay, l.StartOffset(), kept)
		}
		must(t, m.Close())
	}
}

func TestALowerRetentionFreesADiskThatTakesNoByte(t *testing.T) {
	denied := false
	disk := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
		if denied && op == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	c := newClock()
	m := open(t, options(t, disk, c))
	l := tenRecords(t, m)
	m.Tick(c.advance(time.Hour))
	first := layout.OffsetName(l.StartOffset(), layout.LogSuffix)
	denied = true
	l.dir().space.NoteDenied()
	m.Tick(c.advance(time.Second))
	if !l.dir().space.Unwritable() {
		t.Fatal("the directory takes a file")
	}

	l.SetConfig(topicConfig(t, "retention.bytes", "1", "retention.ms", "-1"))
	m.Tick(c.advance(5 * time.Second))
	for name := range list(t, disk, l.path()) {
		if strings.HasPrefix(name, first) {
			t.Errorf("%s remains, want it removed", name)
		}
	}
	must(t, l.Err())
	denied = false
	must(t, m.Close())
}
