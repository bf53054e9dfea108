package storage

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// failingDirs returns options for /a and /b, in which writes under the stored prefix fail.
func failingDirs(t *testing.T, mem *vfs.Mem) (Options, *atomic.Value) {
	prefix := new(atomic.Value)
	prefix.Store("none")
	o := options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpWrite && strings.HasPrefix(name, prefix.Load().(string)) {
			return syscall.ENOSPC
		}
		return nil
	}), newClock())
	o.Dirs = []string{"/a", "/b"}
	return o, prefix
}

func TestFailedCreationDoesNotStopTheNextStartup(t *testing.T) {
	for _, c := range []struct {
		name, failing string
		records       int
	}{{"retry succeeds", "/a", 3}, {"retry fails too", "/", 0}} {
		t.Run(c.name, func(t *testing.T) {
			mem, id := vfs.NewMem(), wire.NewUUID()
			o, failing := failingDirs(t, mem)
			m := open(t, o)
			failing.Store(c.failing)
			if _, err := m.Create(tp0, id, nil); !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("Create on a full disk: error = %v, want ENOSPC", err)
			}
			if l, err := m.Create(tp0, id, nil); c.records > 0 {
				must(t, err)
				appendPlain(t, l, c.records, 1, "v")
			}
			_ = m.Close() // reports the failed directories
			failing.Store("none")
			m = open(t, o)
			l, err := m.Create(tp0, id, nil)
			must(t, err)
			if l.EndOffset() != int64(c.records) || l.TopicID() != id {
				t.Errorf("log end offset %d, topic id %v", l.EndOffset(), l.TopicID())
			}
			if list(t, mem, "/a")["t-0"] == list(t, mem, "/b")["t-0"] {
				t.Error("want exactly one directory")
			}
			must(t, m.Close())
		})
	}
}

// A replica can be assigned again, or its topic re-created, while its old log is offline.
func TestLogCreatedBesideAnOfflineOneReplacesIt(t *testing.T) {
	for name, usedAgain := range map[string]bool{"untouched": false, "old log used again": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // for distinct modification times
				mem := vfs.NewMem()
				o, _ := failingDirs(t, mem)
				run := func(offline string, records int) {
					<-time.After(time.Second) // virtual time
					o := o
					o.FS = vfs.NewFaulty(mem, func(_ vfs.Op, name string, _ int) error {
						if strings.HasPrefix(name, offline) {
							return syscall.EIO
						}
						return nil
					})
					m := open(t, o)
					appendPlain(t, create(t, m, nil), records, 1, "v")
					_ = m.Close() // reports the offline directory
				}
				run("/b", 5)
				run("/a", 2)
				if usedAgain {
					run("/b", 1)
					if _, err := Open(o); !errors.Is(err, ErrExists) {
						t.Fatalf("Open after both copies were used: error = %v, want ErrExists", err)
					}
					for name := range list(t, mem, "/b/t-0") {
						must(t, mem.SetModTime("/b/t-0/"+name, time.Now().Add(time.Hour)))
					}
					if _, err := Open(o); !errors.Is(err, ErrExists) {
						t.Fatalf("after the outdated log was copied with new file times: %v", err)
					}
					return
				}
				m := open(t, o)
				if l, _ := m.Log(tp0); l.Dir() != "/b" || l.EndOffset() != 2 {
					t.Errorf("the log is in %s and ends at %d", l.Dir(), l.EndOffset())
				}
				must(t, m.Close())
				kept := false
				for name := range list(t, mem, "/a") {
					kept = kept || strings.Contains(name, ".stray-") && len(readFile(t, mem, "/a/"+name+"/"+layout.OffsetName(0, layout.LogSuffix))) > 0
				}
				if !kept || list(t, mem, "/a")["t-0"] {
					t.Errorf("the old log was not set aside: %v", list(t, mem, "/a"))
				}
			})
		})
	}
}

func TestARebuiltLogThatMovedStillReplacesTheAbandonedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // for distinct modification times
		mem, c := vfs.NewMem(), newClock()
		o := options(t, mem, c)
		o.Dirs = []string{"/a", "/b", "/c"}
		m := open(t, o)
		must(t, m.Prefer(tp0, "/a"))
		old := create(t, m, nil)
		appendPlain(t, old, 5, 1, "old")
		if err := m.Abandon(tp0); !errors.Is(err, ErrExists) {
			t.Fatalf("abandoning an online log: %v", err)
		}
		old.dir().Fail(syscall.EIO)
		<-time.After(time.Second) // virtual time
		must(t, m.Abandon(tp0))
		must(t, m.Prefer(tp0, "/b"))
		appendPlain(t, create(t, m, nil), 2, 1, "new")
		must(t, m.Move(tp0, "/c"))
		m.Tick(c.Now())
		_ = m.Close() // reports the offline directory

		m = open(t, o)
		if l, _ := m.Log(tp0); l.Dir() != "/c" || l.EndOffset() != 2 {
			t.Errorf("the log is in %s and ends at %d", l.Dir(), l.EndOffset())
		}
		must(t, m.Close())
		for name := range list(t, mem, "/a") {
			if strings.Contains(name, ".stray-") {
				return
			}
		}
		t.Errorf("the old log was not set aside: %v", list(t, mem, "/a"))
	})
}
