package storage

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// failingMove is a move during which a disk fails at the step'th use of it, for a
// moment or for good. Then the broker is stopped hard, runs without one of the disks,
// is stopped again, and runs with both.
type failingMove struct {
	bad, away string
	lasting   bool
	how       vfs.Crash
	step      int
}

//race:off tries a fault at each step
func TestAMoveLosesNothingWhenADiskFailsAtAnyStep(t *testing.T) {
	for _, bad := range []string{"/a", "/b"} {
		for _, away := range []string{"/a", "/b"} {
			for _, lasting := range []bool{false, true} {
				for _, how := range []vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced} {
					f := failingMove{bad: bad, away: away, lasting: lasting, how: how, step: 1}
					for ; f.run(t); f.step++ {
					}
					if f.step < 20 {
						t.Fatalf("steps of the move = %d, want at least 20", f.step)
					}
				}
			}
		}
	}
}

func (f *failingMove) run(t *testing.T) (reached bool) {
	mem, c, n, armed := vfs.NewMem(), newClock(), 0, false
	id := fmt.Sprintf("%+v", *f)
	m, _ := movable(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if !armed || !strings.HasPrefix(name, f.bad) {
			return nil
		}
		if n++; n < f.step || n > f.step && !f.lasting {
			return nil
		}
		if !reached {
			reached = true
			id += fmt.Sprint(", ", op, " ", name)
		}
		return syscall.EIO
	}), c)
	var acked []rec
	put := func(m *Manager, value string) {
		l, ok := m.Log(tp0)
		if !ok {
			return
		}
		info, err := l.Append(AppendRequest{Records: plain(t, 1, 1000, value), LogAppendTime: -1, LeaderEpoch: 1})
		if err == nil && l.Flush() == nil {
			l.SetHighWatermark(info.LastOffset + 1)
			acked = append(acked, rec{info.FirstOffset, 1000, value, "k"})
		}
	}
	for i := range 12 {
		put(m, fmt.Sprint("before ", i))
	}
	must(t, m.Checkpoint())
	armed = true
	if err := m.Move(tp0, "/b"); err == nil {
		m.Tick(c.Now())
	}
	put(m, "after the failure")
	armed = false

	o := options(t, nil, c)
	o.Dirs = []string{"/a", "/b"}
	for i, away := range []string{f.away, "none"} {
		after := mem.CrashClone(f.how, nil)
		_ = m.Close()
		mem = after
		o.FS = vfs.NewFaulty(mem, func(_ vfs.Op, name string, _ int) error {
			if strings.HasPrefix(name, away) {
				return syscall.EIO
			}
			return nil
		})
		if f.how != vfs.KillProcess {
			o.BootID = fmt.Sprint("another ", i)
		}
		var err error
		if m, err = Open(o); err != nil {
			t.Error(id, "the broker does not start:", err)
			return reached
		}
		put(m, "without "+away)
	}
	defer m.Close()
	check := func() {
		t.Helper()
		l, ok := m.Log(tp0)
		if !ok {
			t.Errorf("%v: the log is missing after the restart", id)
			return
		}
		has := readAll(t, l, 0, l.EndOffset(), 1<<20)
		for _, r := range acked {
			if !slices.Contains(has, r) {
				t.Errorf("%s: lost %v, of %d records in %s", id, r, len(has), l.Dir())
			}
		}
	}
	check()
	must(t, m.Move(tp0, "/b"))
	m.Tick(c.Now())
	if l, _ := m.Log(tp0); l.Dir() != "/b" {
		t.Errorf("%v: log directory after repeating the move = %s, want /b", id, l.Dir())
	}
	check()
	return reached
}

// The disk that a log was about to leave is lost for good.
func TestACopyServesWhereItsLogIsLost(t *testing.T) {
	mem, c, failed := vfs.NewMem(), newClock(), false
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if failed = failed || op == vfs.OpRename && name == "/a/t-0"; failed && strings.HasPrefix(name, "/a") {
			return syscall.EIO
		}
		return nil
	})
	m, l := movable(t, fsys, c)
	fillMovable(t, l)
	want := readAll(t, l, 0, l.EndOffset(), 1<<20)
	must(t, m.Move(tp0, "/b"))
	m.Tick(c.Now())
	_ = m.Close() // tells of /a
	o := options(t, fsys, c)
	o.Dirs = []string{"/a", "/b"}
	m = open(t, o)
	if _, ok := m.Log(tp0); ok {
		t.Error("the log may have more records than its copy, which is served")
	}
	_ = m.Close()
	o.Dirs = []string{"/b"}
	m = open(t, o)
	defer m.Close()
	if l, ok := m.Log(tp0); !ok || !slices.Equal(readAll(t, l, 0, l.EndOffset(), 1<<20), want) {
		t.Errorf("log found = %t, want the copy served with all its records", ok)
	}
}

// A move waits for room on the disk that it goes to.
func TestAMoveContinuesWhenThereIsSpaceAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := 0
		m, l := movable(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
			if full > 0 && op == vfs.OpWrite && strings.HasPrefix(name, "/b") && strings.HasSuffix(name, layout.LogSuffix) {
				full--
				return syscall.ENOSPC
			}
			return nil
		}), newClock())
		defer m.Close()
		fillMovable(t, l)
		full = 3
		must(t, m.Move(tp0, "/b"))
		m.Tick(l.dir().now())
		if l.Dir() != "/b" {
			t.Errorf("log directory = %s, want /b; future logs: %v, directories: %v", l.Dir(), m.Futures(), m.Dirs())
		}
	})
}

// The directory fails, for another partition's sake, in the moment in which a log comes
// there: who looks for the logs in it when it is told must find this one, too.
func TestAFailureIsReportedALogThatCameAMomentAgo(t *testing.T) {
	var m *Manager
	var l *Log
	var o Options
	found := false
	o.OnDirFailure = func(dir string, _ error) { found = l.Dir() == dir }
	m, l = movable(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRemove && strings.HasSuffix(name, CopyFile) {
			m.dirs[1].Fail(syscall.EIO)
			m.dirs[1].work(&o)
		}
		return nil
	}), newClock())
	fillMovable(t, l)
	must(t, m.Move(tp0, "/b"))
	m.Tick(l.dir().now())
	m.dirs[1].work(&o)
	if l.Dir() != "/b" || !found {
		t.Errorf("log directory = %s, reported with its failure = %t; want /b and true", l.Dir(), found)
	}
	_ = m.Close()
}

func TestSegmentsThatACopyHasDiscardedAreRemovedAfterItsPromotion(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := movable(t, mem, c, "retention.ms", "-1")
	defer m.Close()
	fillMovable(t, l)
	must(t, m.Move(tp0, "/b"))
	mv := m.moveOf(tp0)
	for mv.copy.EndOffset() < l.EndOffset() {
		_, _, err := mv.step()
		must(t, err)
	}
	must(t, l.TruncateTo(10))
	m.Tick(c.Now())
	deleted := func() (n int) {
		for name := range list(t, mem, "/b/"+tp0.String()) {
			if awaitsRemoval(name) {
				n++
			}
		}
		return n
	}
	if deleted() == 0 {
		t.Fatal("the copy has discarded no segment")
	}
	if m.Tick(c.advance(time.Hour)); deleted() > 0 {
		t.Errorf("%d files are left", deleted())
	}
}
