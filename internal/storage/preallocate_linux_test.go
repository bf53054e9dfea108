package storage

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/space"
	"barnabas/internal/sys/vfs"
)

// A disk without room for more than the records still takes those, and is not
// asked again with each of them.
func TestReservedSpaceIsNotNeeded(t *testing.T) {
	asked := 0
	fsys := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
		if op == vfs.OpReserve {
			asked++
			return syscall.ENOSPC
		}
		return nil
	})
	m := open(t, options(t, fsys, newClock()))
	l := create(t, m, topicConfig(t, "max.message.bytes", "2000000"))
	value := strings.Repeat("v", 1<<20)
	for i := range 12 {
		appendPlain(t, l, 1, int64(i), value)
		l.dir().writeBack()
	}
	if got := readAll(t, l, 0, 12, 2<<20); len(got) != 12 || asked != 1 {
		t.Fatalf("%d records, asked %d times", len(got), asked)
	}
	must(t, m.Close())
}

// Room that is reserved counts as written, and none is where the disk is almost
// full.
func TestReservedSpaceFillsNoDisk(t *testing.T) {
	asked, given := 0, 0
	disk := &diskOf{free: 1 << 29}
	disk.FS = vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		switch {
		case op == vfs.OpReserve:
			asked++
			disk.free = 2*space.Reserve(1<<30) + 1
		case op == vfs.OpTruncate && strings.HasSuffix(name, layout.LogSuffix):
			given++
		}
		return nil
	})
	c := newClock()
	m := open(t, options(t, disk, c))
	l := create(t, m, topicConfig(t, "max.message.bytes", "5000000"))
	value := strings.Repeat("v", reserveStep)
	appendPlain(t, l, 1, 1, value)
	l.dir().writeBack()
	if asked != 1 {
		t.Fatalf("space reservations = %d, want 1", asked)
	}
	for i := range 3 {
		appendPlain(t, l, 1, int64(i), value)
		m.Tick(c.Now())
	}
	if asked != 1 || given != 1 {
		t.Fatalf("on a disk that is almost full: reserved %d times, given back %d times", asked, given)
	}
	if got := readAll(t, l, 0, 4, 5<<20); len(got) != 4 {
		t.Fatalf("records read = %d, want 4", len(got))
	}
	disk.free = 1 << 29
	m.Tick(c.Now())
	appendPlain(t, l, 1, 3, value)
	l.dir().writeBack()
	if asked != 2 {
		t.Fatalf("space reservations = %d, want 2", asked)
	}
	must(t, m.Close())
}

// A stop does not make an idle segment look younger.
func TestReleasingReservedSpaceKeepsTheModificationTime(t *testing.T) {
	dir := t.TempDir()
	o := options(t, vfs.OS, newClock())
	o.Dirs = []string{dir}
	m := open(t, o)
	l := create(t, m, topicConfig(t, "max.message.bytes", "7000000"))
	appendPlain(t, l, 1, 1, strings.Repeat("v", 6<<20))
	l.dir().writeBack()
	name, old := filepath.Join(dir, "t-0", layout.OffsetName(0, layout.LogSuffix)), time.Unix(1_700_000_000, 0)
	must(t, os.Chtimes(name, old, old))
	must(t, m.Close())
	if info, err := os.Stat(name); err != nil || !info.ModTime().Equal(old) {
		t.Fatalf("segment's file info = %+v, %v; want the modification time %v", info, err, old)
	}
}
