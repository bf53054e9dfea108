package storage

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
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

// killedWithout returns the replica after a kill and the loss of a segment above the
// recovery point.
func (r *testReplica) killedWithout(base int64) *testReplica {
	must(r.t, r.l.checkpoint())
	mem := r.fs.CrashClone(vfs.KillProcess, nil)
	remove(r.t, mem, segmentFile(base))
	must(r.t, vfs.WriteFile(mem, "/d/recovery-point-offset-checkpoint", []byte("0\n1\nt 0 0\n"), 0o644))
	return r.reopenedOn(mem, mem)
}

func TestRepairRestoresTheAbortsOfTransactionsThatBeganInAGap(t *testing.T) {
	for _, markersInActive := range []bool{false, true} {
		peer := newTestReplica(t)
		keyed(t, peer.l, record.BatchOptions{}, 1, "a", "v")
		roll(t, peer.l)
		peer.produceTxn(1, 0, "only in the gap")
		peer.produceTxn(2, 0, "begun in the gap")
		roll(t, peer.l)
		peer.produceTxn(3, 0, "after the gap")
		mark(t, peer.l, 3, false)
		peer.produceTxn(2, 1, "continued")
		mark(t, peer.l, 2, false)
		mark(t, peer.l, 1, false)
		if !markersInActive {
			roll(t, peer.l)
		}
		r := peer.killedWithout(1)
		r.wantDamage("1-2")
		must(t, r.repairFrom(peer))
		for range 2 {
			r.wantCommitted("map[a:0 v]")
			if got, err := r.l.AbortedTransactions(1, 3); err != nil || len(got) != 2 {
				t.Errorf("aborted transactions of the gap: %v, %v", got, err)
			}
			r.restart(func() {})
		}
	}
}

// A commit marker in a later hole must not join its transaction to the next, aborted one.
func TestRepairExtendsNoAbortAcrossOtherDamage(t *testing.T) {
	build := func() *testReplica {
		r := newTestReplica(t)
		r.produceTxn(1, 0, "a")
		roll(t, r.l)
		mark(t, r.l, 1, true)
		roll(t, r.l)
		r.produceTxn(1, 1, "aborted")
		mark(t, r.l, 1, false)
		return r
	}
	r := build()
	r.removeSegments(0, 1)
	must(t, r.repairFrom(build()))
	r.wantCommitted("map[a:0 v]")

	r = build()
	r.restart(func() { r.flip(1, 8*65) })
	r.scrub()
	r.acceptLoss(1, 2, wire.OutcomeUndecided)
	must(t, r.repairFrom())
	r.wantCommitted("map[a:0 v]")
}

func TestAnAcceptedLossOfAbortMarkersHidesNoLaterCommit(t *testing.T) {
	r := newTestReplica(t)
	r.produceTxn(1, 0, "aborted 1")
	r.produceTxn(2, 0, "aborted 2")
	first := int(r.l.Size())
	mark(t, r.l, 1, false)
	second := int(r.l.Size())
	mark(t, r.l, 2, false)
	r.produceTxn(1, 1, "a")
	mark(t, r.l, 1, true)
	roll(t, r.l)
	r.produceTxn(2, 1, "b")
	mark(t, r.l, 2, true)
	r.restart(func() { r.flip(0, 8*(first+65)); r.flip(0, 8*(second+65)) })
	r.scrub()
	r.wantDamage("2-3")
	r.acceptLoss(2, 4, wire.OutcomeUndecided)
	must(t, r.repairFrom())
	for range 2 {
		r.wantCommitted("map[a:4 v b:6 v]")
		r.restart(func() {})
		r.scrub()
		r.wantDamage("")
	}
}

func TestRepairReopensATransactionThatBeganInAGap(t *testing.T) {
	for _, restart := range []bool{false, true} {
		peer := newTestReplica(t)
		keyed(t, peer.l, record.BatchOptions{}, 1, "a", "v")
		roll(t, peer.l)
		peer.produceTxn(1, 0, "only in the gap")
		peer.produceTxn(2, 0, "begun in the gap")
		roll(t, peer.l)
		peer.produceTxn(2, 1, "continued")
		keyed(t, peer.l, record.BatchOptions{}, 1, "b", "v")
		peer.l.SetHighWatermark(5)
		r := peer.killedWithout(1)
		must(t, r.l.checkpoint()) // with a snapshot that lacks the transactions
		must(t, r.repairFrom(peer))
		if restart {
			mem := r.fs.CrashClone(vfs.KillProcess, nil)
			r = r.reopenedOn(mem, mem)
		}
		r.wantCommitted("map[a:0 v]")
		mark(t, r.l, 1, false)
		r.wantCommitted("map[a:0 v]")
		mark(t, r.l, 2, false)
		r.wantCommitted("map[a:0 v b:4 v]")
	}
}

func TestAnAcceptedLossEndsTheTransactionsWhoseMarkersItDrops(t *testing.T) {
	for _, commit := range []bool{false, true} {
		r := newTestReplica(t)
		r.produceTxn(1, 0, "first")
		r.produceTxn(2, 0, "outlasts")
		roll(t, r.l)
		mark(t, r.l, 1, commit)
		keyed(t, r.l, record.BatchOptions{}, 1, "lost", "v")
		roll(t, r.l)
		mark(t, r.l, 2, true)
		r.produceTxn(1, 1, "second")
		mark(t, r.l, 1, !commit)
		r.removeSegments(2) // with its transaction index
		r.acceptLoss(2, 4, wire.OutcomeUndecided)
		if err := r.repairFrom(); !errors.Is(err, ErrOutcomeLost) {
			t.Fatalf("a repair without a decision: %v", err)
		}
		r.wantDamage("2-3")
		r.acceptLoss(2, 4, map[bool]wire.Outcome{false: wire.OutcomeAbort, true: wire.OutcomeCommit}[commit])
		must(t, r.repairFrom())
		r.l.SetHighWatermark(7)
		follower := newTestReplica(t) // which knows only the batches
		for follower.l.EndOffset() < 7 {
			s, err := r.l.Read(follower.l.EndOffset(), 1<<20, 7, true)
			must(t, err)
			set := make([]byte, s.Len)
			_, err = s.ReadAt(set, 0)
			s.Release()
			must(t, err)
			_, err = follower.l.AppendFollower(set)
			must(t, err)
		}
		want := map[bool]string{false: "map[outlasts:1 v second:5 v]", true: "map[first:0 v outlasts:1 v]"}[commit]
		r.wantCommitted(want)
		follower.wantCommitted(want)
	}
}

func TestAnAcceptedLossCommitsNothingWhoseIndexIsGoneToo(t *testing.T) {
	r := newTestReplica(t)
	r.produceTxn(1, 0, "aborted")
	roll(t, r.l)
	mark(t, r.l, 1, false)
	roll(t, r.l)
	keyed(t, r.l, record.BatchOptions{}, 1, "a", "v")
	r.restart(func() {
		removeMatching(t, r.fs, "*"+layout.TxnIndexSuffix)
		remove(t, r.fs, segmentFile(1))
	})
	r.acceptLoss(1, 2, wire.OutcomeAbort)
	must(t, r.repairFrom())
	r.wantCommitted("map[a:2 v]")
}

func TestATransactionIndexGetsAChecksumWhenItsSegmentIsListed(t *testing.T) {
	r := newTestReplica(t)
	r.produceTxn(1, 0, "aborted")
	mark(t, r.l, 1, false)
	roll(t, r.l)
	keyed(t, r.l, record.BatchOptions{}, 1, "a", "v")
	r.restart(func() { // as Kafka leaves it
		asKafkaLeftIt(t, r.fs)
	})
	must(t, r.l.ready())
	r.restart(func() { remove(t, r.fs, part+"/"+layout.OffsetName(0, layout.TxnIndexSuffix)) })
	must(t, r.l.ready())
	r.wantCommitted("map[a:2 v]")
}

func TestAReplicaTakesALostOutcomeFromOneThatKnowsIt(t *testing.T) {
	build := func() *testReplica {
		r := newTestReplica(t)
		r.produceTxn(1, 0, "committed")
		roll(t, r.l)
		keyed(t, r.l, record.BatchOptions{}, 1, "lost", "v")
		mark(t, r.l, 1, true)
		roll(t, r.l)
		keyed(t, r.l, record.BatchOptions{}, 1, "a", "v")
		r.l.SetHighWatermark(4)
		return r
	}
	r, peer := build(), build()
	r.removeSegments(1)
	size := len(readFile(t, peer.fs, segmentFile(1)))
	peer.restart(func() { peer.flip(1, 8*65); peer.flip(1, 8*(size-2)) })
	peer.scrub()
	r.acceptLoss(1, 3, wire.OutcomeUndecided)
	peer.acceptLoss(1, 3, wire.OutcomeUndecided)
	if err := r.repairFrom(peer); !errors.Is(err, ErrOutcomeLost) {
		t.Fatalf("repair from a peer that also lost the outcome = %v, want ErrOutcomeLost", err)
	}
	must(t, peer.repairFrom(r))
	must(t, r.repairFrom(peer))
	r.wantCommitted("map[a:3 v committed:0 v]")
	peer.wantCommitted("map[a:3 v committed:0 v]")
}

func TestMissingOffsetsHideOnlyTheTransactionsThatMayEndInThem(t *testing.T) {
	r := newTestReplica(t)
	r.produceTxn(1, 0, "aborted")
	mark(t, r.l, 1, false)
	roll(t, r.l)
	r.produceTxn(1, 1, "undecided")
	roll(t, r.l)
	mark(t, r.l, 1, false)
	roll(t, r.l)
	r.removeSegments(3)
	if got, err := r.l.AbortedTransactions(0, 2); err != nil || len(got) != 1 {
		t.Errorf("before the open transaction: %v, %v", got, err)
	}
	if got, err := r.l.AbortedTransactions(0, 3); !errors.Is(err, ErrDamaged) {
		t.Errorf("with the open transaction: %v, %v", got, err)
	}
}

func TestARepairThatCannotIndexAnAbortLeavesTheProducerState(t *testing.T) {
	peer := newTestReplica(t)
	keyed(t, peer.l, record.BatchOptions{}, 1, "a", "v")
	roll(t, peer.l)
	peer.produceTxn(1, 0, "open")
	peer.produceTxn(2, 0, "aborted")
	roll(t, peer.l)
	mark(t, peer.l, 2, false)
	keyed(t, peer.l, record.BatchOptions{}, 1, "b", "v")
	peer.l.SetHighWatermark(5)

	// Without these files, only the repair can find the two transactions.
	r, full := peer.killedWithout(1), false
	must(t, r.m.Close())
	removeMatching(t, r.fs, "*"+layout.SnapshotSuffix)
	removeMatching(t, r.fs, "*"+layout.TxnIndexSuffix)
	r = r.reopenedOn(r.fs, vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if full && op == vfs.OpWrite && strings.Contains(name, layout.OffsetName(3, layout.TxnIndexSuffix)) {
			return syscall.ENOSPC
		}
		return nil
	}))
	r.l.SetHighWatermark(5)
	must(t, r.l.checkpoint())
	stable, files := r.l.LastStableOffset(), list(t, r.fs, part)

	full = true
	if err := r.repairFrom(peer); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("error = %v, want ENOSPC", err)
	}
	if got := r.l.LastStableOffset(); got != stable {
		t.Errorf("last stable offset = %d, want %d", got, stable)
	}
	for name := range files {
		if left := list(t, r.fs, part); !left[name] {
			t.Errorf("files = %v, want %s among them", left, name)
		}
	}

	full = false
	must(t, r.repairFrom(peer))
	r.wantCommitted("map[a:0 v]")
	mark(t, r.l, 1, true)
	r.wantCommitted("map[a:0 v b:4 v open:1 v]")
}

func TestTheReplayAfterARepairGoesOnlyAsFarAsItsTransactions(t *testing.T) {
	for facts, want := range map[replayFacts]replayStep{
		{}:                                   stopReplay,
		{atLogEnd: true}:                     stopReplay,
		{repairedOpen: true}:                 replayNext,
		{wrongState: true}:                   replayNext,
		{repairedOpen: true, atLimit: true}:  stopReplay,
		{wrongState: true, atLimit: true}:    stopReplay,
		{repairedOpen: true, atLogEnd: true}: updateProducers,
		{wrongState: true, atLogEnd: true}:   updateProducers,
	} {
		if got := decideReplay(facts); got != want {
			t.Errorf("%+v: step = %q, want %q", facts, got, want)
		}
	}
}
