package rollmark

import (
	"errors"
	"syscall"
	"testing"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/partdir/partdirtest"
	"barnabas/internal/sys/vfs"
)

func markAtTen(t *testing.T) (*Mark, *partdirtest.Dir) {
	d := partdirtest.New(t)
	m := new(Mark)
	m.Init(&d.Dir)
	d.Must(m.Raise(0, 10))
	return m, d
}

func TestAMarkLeavesOnlyOnceItsSuccessorIsDurable(t *testing.T) {
	m, d := markAtTen(t)
	d.Must(m.Raise(10, 15)) // it is high enough
	d.WantDurable(layout.MarkName(10))
	d.Must(m.Raise(20, 25))
	d.WantDurable(layout.MarkName(10), layout.MarkName(25))
	d.Must(d.Flush())
	d.WantDurable(layout.MarkName(25))
}

func TestADroppedMarkCanBeRequestedAgain(t *testing.T) {
	m, d := markAtTen(t)
	first := m.Request()
	if !first || m.Request() {
		t.Error("not just the first request counts")
	}
	d.Must(m.Drop())
	d.WantDurable()
	if m.Exists() || m.Durable() || !m.Request() {
		t.Error("the dropped mark still counts")
	}
}

func TestOnlyAFullDiskStaysOnlineAfterAFailedRaise(t *testing.T) {
	for cause, online := range map[error]bool{syscall.ENOSPC: true, syscall.EIO: false} {
		m, d := markAtTen(t)
		d.FailEach(vfs.OpOpen, cause)
		err := m.Raise(20, 25)
		if !errors.Is(err, cause) || m.Offset() != 10 || d.Disk().Online() != online {
			t.Errorf("%v: mark at %d, online %v: %v", cause, m.Offset(), d.Disk().Online(), err)
		}
	}
}
