package storage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/space"
	"barnabas/internal/sys/vfs"
)

var unmerged = []string{"cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "0", "segment.bytes", "14"}

// tableReplica has five segments that start stride offsets apart. Each keeps one key and
// deletes one of the segment before. With expire, the tombstones are removed.
func tableReplica(t *testing.T, stride int64, expire bool) *testReplica {
	r := newTestReplica(t, "cleanup.policy", "compact")
	for i := range int64(5) {
		b := record.NewBuilder(record.BatchOptions{BaseOffset: i * stride})
		b.Append(1, fmt.Append(nil, "kept ", i), []byte("v"))
		b.Append(1, fmt.Append(nil, "deleted ", i), []byte("v"))
		b.Append(1, fmt.Append(nil, "deleted ", i-1), nil)
		set, err := b.Build()
		must(t, err)
		if i > 0 {
			must(t, r.l.rollTo(i*stride))
		}
		_, err = r.l.AppendFollower(set)
		must(t, err)
	}
	roll(t, r.l)
	r.l.SetHighWatermark(r.l.EndOffset())
	for i := 0; expire && i < 2; i++ {
		r.l.SetConfig(topicConfig(t, unmerged...))
		r.l.cleaned.Store(-1)
		cleanAll(t, r.m)
		r.c.advance(time.Second)
	}
	if expired := r.l.Compaction().Expired; expire != (expired > 4*stride) {
		t.Fatalf("tombstones have expired below %d", expired)
	}
	return r
}

func (r *testReplica) wantTable() {
	r.t.Helper()
	r.wantDamage("")
	r.l.SetHighWatermark(r.l.EndOffset())
	view := committedView(r.t, r.l)
	maps.DeleteFunc(view, func(_, v string) bool { return strings.HasSuffix(v, " ") }) // tombstones
	if _, last := view["deleted 4"]; len(view) != 6 || !last {
		r.t.Errorf("the log has %v, want the kept keys and the last other one", view)
	}
}

func TestAWholeLogCopyIsNotLimitedToOneSegment(t *testing.T) {
	const stride = 1 << 30
	r, peer := tableReplica(t, stride, false), tableReplica(t, stride, true)
	r.removeSegments(stride)
	must(t, r.repairFrom(peer))
	r.restart(func() {})
	r.wantTable()
}

//race:off tries a fault at each step
func TestAnInterruptedWholeLogCopyRevivesNothing(t *testing.T) {
	for _, ownExpired := range []bool{false, true} {
		r, peer := tableReplica(t, 3, ownExpired), tableReplica(t, 3, !ownExpired)
		r.removeSegments(3, 9)
		must(t, r.m.Close())
		var crashes []*vfs.Mem
		r = r.reopenedOn(r.fs, killedAtEachStep(r.fs, &crashes))
		r.l.SetConfig(peer.l.Config())
		must(t, r.repairFrom(peer))
		r.wantTable()
		for _, mem := range crashes {
			after := r.reopenedOn(mem, mem)
			after.l.SetConfig(peer.l.Config())
			after.scrub()
			must(t, after.repairFrom(peer))
			after.wantTable()
		}
	}
}

func TestCompactedReplicasWithDifferentDamageReviveNoKey(t *testing.T) {
	a, b, uncompacted := tableReplica(t, 3, true), tableReplica(t, 3, true), tableReplica(t, 3, false)
	a.removeSegments(3, 9)
	b.removeSegments(6)
	uncompacted.removeSegments(12)
	if err := a.repairFrom(uncompacted); !errors.Is(err, ErrNoIntactCopy) {
		t.Fatalf("repair from a damaged, uncompacted replica: error = %v, want ErrNoIntactCopy", err)
	}
	kept := a.bytes()
	if err := a.repairFrom(uncompacted, b); !errors.Is(err, ErrNoIntactCopy) || !bytes.Equal(a.bytes(), kept) {
		t.Fatalf("repair without a complete replica = %v, want ErrNoIntactCopy and the log unchanged", err)
	}
	intact := tableReplica(t, 3, true)
	must(t, errors.Join(a.repairFrom(b, intact), b.repairFrom(a), uncompacted.repairFrom(b)))
	for _, r := range []*testReplica{a, b, uncompacted} {
		r.wantTable()
	}
}

func TestAWholeLogCopyWaitsForDiskSpace(t *testing.T) {
	r, peer := tableReplica(t, 3, false), tableReplica(t, 3, true)
	r.removeSegments(3)
	must(t, r.m.Close())
	disk := &diskOf{FS: r.fs, free: space.TightBelow(1<<30) + 100}
	r = r.reopenedOn(r.fs, disk)
	r.l.SetConfig(peer.l.Config())
	if err := r.repairFrom(peer); err == nil || !strings.Contains(err.Error(), "free bytes in /d") {
		t.Fatalf("a repair without room for the copy returns %v", err)
	}
	disk.free = 1 << 29
	must(t, r.repairFrom(peer))
	r.wantTable()
}

// Its cleanup.policy was changed, or made invalid, before its own cleaner ran.
func TestAReplicaThatWasNeverCompactedIsRepairedFromACompactedOne(t *testing.T) {
	for _, lost := range []int64{0, 3, 9} {
		r, peer := tableReplica(t, 3, false), tableReplica(t, 3, true)
		r.removeSegments(lost)
		r.l.SetConfig(topicConfig(t, "cleanup.policy", "delete"))
		must(t, r.repairFrom(peer))
		r.wantTable()
	}
}

func TestASegmentIsMissedAfterAKillDuringCompaction(t *testing.T) {
	r := tableReplica(t, 3, true)
	must(t, r.m.Close())
	var crashes []*vfs.Mem
	r = r.reopenedOn(r.fs, killedAtEachStep(r.fs, &crashes))
	r.l.SetConfig(topicConfig(t, unmerged...))
	r.m.o.MayExpireTombstones = func(wire.TopicPartition) bool { return true }
	r.l.tombstonesHeldAt.Store(1)
	r.m.cleaner.releaseTombstones(r.l, r.c.Now()) // the pass covers the whole log
	cleanAll(t, r.m)
	for i, mem := range crashes {
		whole := mem.CrashClone(vfs.KillProcess, nil)
		r.reopenedOn(whole, whole).wantDamage("")
		if files := list(t, mem, part); !slices.ContainsFunc(slices.Collect(maps.Keys(files)), func(name string) bool { return strings.HasSuffix(name, layout.SwapSuffix) }) {
			remove(t, mem, segmentFile(6))
			if !r.reopenedOn(mem, mem).l.Damaged() {
				t.Errorf("a removed segment went unnoticed after a kill at step %d", i)
			}
		}
	}
}

// Both damaged replicas still have a tombstone, so neither may mix in the third one's records.
func TestADamagedPeerDoesNotHideOneThatHasCompactedFurther(t *testing.T) {
	build := func(compact bool) *testReplica {
		r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "0")
		for _, kv := range [][]string{{"kept", "1", "deleted", "1"}, {"deleted", "-"}, {"last", "1"}} {
			keyed(t, r.l, record.BatchOptions{}, 1, kv...)
			roll(t, r.l)
			if r.l.SetHighWatermark(r.l.EndOffset()); compact {
				cleanAll(t, r.m)
				r.c.advance(time.Second)
			}
		}
		return r
	}
	for _, accepted := range []bool{false, true} {
		r, damaged, compacted := build(false), build(false), build(true)
		if compacted.l.Compaction().Expired == 0 {
			t.Fatal("no tombstone has expired")
		}
		r.removeSegments(0)
		damaged.removeSegments(0)
		if accepted {
			r.acceptLoss(0, 2, wire.OutcomeUndecided)
		}
		must(t, r.repairFrom(damaged, compacted))
		r.wantCommitted("map[kept:0 1 last:3 1]")
	}
}

// compactingPeer removes its tombstones after the first fetch.
type compactingPeer struct {
	*testReplica
	done bool
}

func (p *compactingPeer) Fetch(offset int64) ([]byte, error) {
	set, err := p.testReplica.Fetch(offset)
	if !p.done {
		p.done = true
		p.compact(2)
	}
	return set, err
}

func TestAnExpiryThatWasPendingOnThePeerRevivesNothing(t *testing.T) {
	r, peer := tableReplica(t, 3, false), &compactingPeer{testReplica: tableReplica(t, 3, false)}
	must(t, peer.l.updateCompaction(func(c *wire.Compaction) { c.Expired = 15 }))
	r.removeSegments(3)
	if err := r.repairFrom(peer); err != nil {
		must(t, r.repairFrom(peer))
	}
	r.wantTable()
}
