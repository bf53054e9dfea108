package storage

import (
	"errors"
	"syscall"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

func TestAFailedRenameOfASegmentLeavesItsIndexesAndNoGap(t *testing.T) {
	r := newTestReplica(t)
	keyed(t, r.l, record.BatchOptions{}, 1, "a", "v")
	roll(t, r.l)
	r.produceTxn(1, 0, "aborted")
	mark(t, r.l, 1, false)
	roll(t, r.l)
	keyed(t, r.l, record.BatchOptions{}, 1, "b", "v")
	must(t, r.m.Close())

	m := open(t, options(t, vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRename && name == segmentFile(1) {
			return syscall.EIO
		}
		return nil
	}), r.c))
	l, _ := m.Log(tp0)
	if err := l.TruncateFullyAndStartAt(100); !errors.Is(err, syscall.EIO) {
		t.Fatalf("error = %v, want EIO", err)
	}
	after := r.fs.CrashClone(vfs.KillProcess, nil)
	_ = m.Close() // the directory is offline

	files := list(t, after, part)
	for _, name := range []string{layout.OffsetName(0, layout.LogSuffix), layout.OffsetName(1, layout.TxnIndexSuffix)} {
		if !files[name] {
			t.Errorf("files = %v, want %s among them", files, name)
		}
	}
	r.reopenedOn(after, after).wantCommitted("map[a:0 v]")
}
