package storage

import (
	"syscall"
	"testing"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

func TestAShutdownOnAFullDiskFsyncsEveryLogAndIsNotMarkedClean(t *testing.T) {
	mem := vfs.NewMem()
	c := newClock()
	full := false
	m := open(t, options(t, vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if full && op == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	}), c))
	logs := quietLogs(t, m, c)
	full = true
	must(t, m.Close())
	for _, l := range logs {
		if l.FlushedOffset() != 1 {
			t.Fatalf("%s is flushed up to offset %d", l.tp, l.FlushedOffset())
		}
	}
	if list(t, mem, "/d")[layout.CleanFile] {
		t.Error("the shutdown is marked clean although the indexes were not written")
	}
}
