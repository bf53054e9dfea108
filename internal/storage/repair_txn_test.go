package storage

import (
	"fmt"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// produceTxn appends one record with a key to a producer's transaction.
func (r *testReplica) produceTxn(producer int64, sequence int32, key string) {
	r.t.Helper()
	keyed(r.t, r.l, record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: producer, Sequence: sequence}}, 1, key, "v")
}

func (r *testReplica) wantCommitted(want string) {
	r.t.Helper()
	r.l.SetHighWatermark(r.l.EndOffset())
	if got := fmt.Sprint(committedView(r.t, r.l)); got != want {
		r.t.Errorf("read_committed returns %s, want %s", got, want)
	}
}

// reopenedOn opens the replica's log on another disk.
func (r *testReplica) reopenedOn(mem *vfs.Mem, fsys vfs.FS) *testReplica {
	after := &testReplica{t: r.t, fs: mem, c: r.c, m: open(r.t, options(r.t, fsys, r.c))}
	r.t.Cleanup(func() { must(r.t, after.m.Close()) })
	after.l, _ = after.m.Log(tp0)
	must(r.t, after.l.ready())
	return after
}

// killedAtEachStep returns a view of mem that adds to crashes what a kill would leave
// before each rename or removal.
func killedAtEachStep(mem *vfs.Mem, crashes *[]*vfs.Mem) vfs.FS {
	return vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if op == vfs.OpRename || op == vfs.OpRemove {
			*crashes = append(*crashes, mem.CrashClone(vfs.KillProcess, nil))
		}
		return nil
	})
}

func TestACrashDuringARepairRevivesNoAbortedRecord(t *testing.T) {
	build := func() *testReplica {
		r := newTestReplica(t)
		keyed(t, r.l, record.BatchOptions{}, 1, "a", "v")
		r.produceTxn(1, 0, "aborted")
		mark(t, r.l, 1, false)
		roll(t, r.l)
		keyed(t, r.l, record.BatchOptions{}, 1, "b", "v")
		return r
	}
	r, peer := build(), build()
	r.restart(func() { r.flip(0, 8*65) })
	must(t, r.m.Close())
	var crashes, crashesInRecovery []*vfs.Mem
	r = r.reopenedOn(r.fs, killedAtEachStep(r.fs, &crashes))
	r.l.Verify(0, 1)
	r.wantDamage("0-0")
	must(t, r.repairFrom(peer))
	for _, mem := range crashes {
		mem = mem.CrashClone(vfs.KillProcess, nil)
		r.reopenedOn(mem, killedAtEachStep(mem, &crashesInRecovery))
	}
	for _, mem := range append(crashesInRecovery, crashes...) {
		after := r.reopenedOn(mem, mem)
		after.scrub()
		must(t, after.repairFrom(peer))
		after.wantCommitted("map[a:0 v b:3 v]")
	}
}
