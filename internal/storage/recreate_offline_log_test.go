package storage

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/sys/vfs"
)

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
