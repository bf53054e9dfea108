package storage

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// namesWith returns the entries of /a and /b that contain a string.
func namesWith(t *testing.T, fsys vfs.FS, part string) (names []string) {
	t.Helper()
	for _, dir := range []string{"/a", "/b"} {
		entries, err := fsys.ReadDir(dir)
		must(t, err)
		for _, e := range entries {
			if strings.Contains(e.Name(), part) {
				names = append(names, dir+"/"+e.Name())
			}
		}
	}
	return names
}

// halfMoved returns a manager whose log in /a has a copy in /b.
func halfMoved(t *testing.T, fsys vfs.FS, c *clock) *Manager {
	t.Helper()
	m, l := movable(t, fsys, c)
	appendPlain(t, l, 1, 1000, "old")
	must(t, m.Move(tp0, "/b"))
	_, _, err := m.moveOf(tp0).step()
	must(t, err)
	return m
}

func TestACopyIsRemovedIfItsMoveEndedWhileItsDirectoryWasOffline(t *testing.T) {
	ends := map[string]func(*Manager) error{
		"deleted":  func(m *Manager) error { return m.Delete(tp0) },
		"canceled": func(m *Manager) error { return m.Move(tp0, "/a") },
	}
	for name, end := range ends {
		for _, noticed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " noticed=", noticed), func(t *testing.T) {
				c, failed := newClock(), false
				fsys := vfs.NewFaulty(vfs.NewMem(), func(_ vfs.Op, name string, _ int) error {
					if failed && strings.HasPrefix(name, "/b") {
						return syscall.EIO
					}
					return nil
				})
				m := halfMoved(t, fsys, c)
				if failed = true; noticed {
					m.Tick(c.Now())
				}
				must(t, end(m))
				_ = m.Close() // reports /b
				o := options(t, fsys, c)
				o.Dirs = []string{"/a", "/b"}
				_ = open(t, o).Close() // /b is still offline
				failed = false
				m = open(t, o)
				defer m.Close()
				if moves := m.Futures(); len(moves) > 0 {
					t.Errorf("future logs after the restart = %v, want none", moves)
				}
				for _, part := range []string{layout.FutureDirSuffix, ".stray", "canceled"} {
					if left := namesWith(t, fsys, part); len(left) > 0 {
						t.Errorf("leftovers of the move = %v, want none", left)
					}
				}
			})
		}
	}
}

// The log's disk is replaced, so the copy may hold the only records. The next move would truncate it.
func TestACopyWhoseLogIsLostIsSetAside(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	must(t, halfMoved(t, mem, c).Close())
	must(t, mem.RemoveAll("/a"))
	for range 2 {
		m, _ := movable(t, mem, c)
		m.Tick(c.Now())
		must(t, m.Close())
	}
	strays := namesWith(t, mem, ".stray")
	if futures := namesWith(t, mem, layout.FutureDirSuffix); len(strays) != 1 || len(futures) > 0 {
		t.Fatalf("stray directories = %v, future directories = %v; want 1 and none", strays, futures)
	}
	data, err := vfs.ReadFile(mem, strays[0]+"/"+layout.OffsetName(0, layout.LogSuffix), layout.MaxSmallFile)
	if err != nil || !strings.Contains(string(data), "old") {
		t.Errorf("segment of the copy = %q, %v; want the old records", data, err)
	}
}
