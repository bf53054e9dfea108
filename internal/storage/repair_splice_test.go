package storage

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// table writes the same batches to replicas that compact independently.
type table struct {
	t         *testing.T
	replicas  []*testReplica
	truth     map[string]string // as committedView shows it
	pending   map[int64]map[string]string
	sequences map[int64]int32
}

func newTable(t *testing.T, replicas int, kv ...string) *table {
	x := &table{t: t, truth: map[string]string{}, pending: map[int64]map[string]string{}, sequences: map[int64]int32{}}
	for range replicas {
		x.replicas = append(x.replicas, newTestReplica(t, slices.Concat(unmerged[:6], kv)...))
	}
	return x
}

// put appends keys and values, where "-" deletes, in a producer's transaction unless that is 0.
func (x *table) put(producer int64, kv ...string) {
	o, into, offset := record.BatchOptions{}, x.truth, x.replicas[0].l.EndOffset()
	if producer != 0 {
		o = record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: producer, Sequence: x.sequences[producer]}}
		if x.sequences[producer] += int32(len(kv) / 2); x.pending[producer] == nil {
			x.pending[producer] = map[string]string{}
		}
		into = x.pending[producer]
	}
	for i := 0; i < len(kv); i += 2 {
		into[kv[i]] = fmt.Sprintf("%d %s", offset+int64(i/2), strings.TrimPrefix(kv[i+1], "-"))
	}
	x.each(func(r *testReplica) { keyed(x.t, r.l, o, r.c.Now().UnixMilli(), kv...) })
}

func (x *table) end(producer int64, commit bool) {
	offset := func(v string) (n int) {
		_, _ = fmt.Sscan(v, &n) // 0 for no value
		return n
	}
	for k, v := range x.pending[producer] {
		if commit && offset(v) >= offset(x.truth[k]) {
			x.truth[k] = v
		}
	}
	delete(x.pending, producer)
	x.each(func(r *testReplica) { mark(x.t, r.l, producer, commit) })
}

func (x *table) each(f func(*testReplica)) {
	for _, r := range x.replicas {
		f(r)
	}
}

func (x *table) roll() { x.each(func(r *testReplica) { roll(x.t, r.l) }) }

// compact runs passes over the whole log. Each lets expire what the one before has marked.
func (r *testReplica) compact(passes int) {
	c := r.l.Config()
	r.l.SetConfig(topicConfig(r.t, unmerged...))
	for range passes {
		r.l.cleaned.Store(-1)
		cleanAll(r.t, r.m)
		r.c.advance(time.Second)
	}
	r.l.SetConfig(c)
}

// heal repairs the replicas from each other, and reports whether all are whole.
func (x *table) heal() bool {
	for range 2 * len(x.replicas) {
		for i, r := range x.replicas {
			var peers []Peer
			for _, p := range slices.Concat(x.replicas[i+1:], x.replicas[:i]) {
				peers = append(peers, p)
			}
			if err := r.repairFrom(peers...); err != nil && !errors.Is(err, ErrNoIntactCopy) {
				x.t.Fatal(err)
			}
		}
	}
	return !slices.ContainsFunc(x.replicas, func(r *testReplica) bool { return r.l.Damaged() })
}

// check compares a whole replica with the truth, and a follower that knows only its batches.
func (x *table) check(r *testReplica) {
	x.t.Helper()
	if r.l.Damaged() {
		return
	}
	follower := newTestReplica(x.t, "cleanup.policy", "compact")
	for r.l.SetHighWatermark(r.l.EndOffset()); follower.l.EndOffset() < r.l.EndOffset(); {
		set, err := r.Fetch(follower.l.EndOffset())
		must(x.t, err)
		s := record.Split(set)
		s.Next()
		_, err = follower.l.AppendFollower(s.Batch())
		must(x.t, err)
	}
	follower.l.SetHighWatermark(follower.l.EndOffset())
	live := func(view map[string]string) map[string]string {
		maps.DeleteFunc(view, func(_, v string) bool { return strings.HasSuffix(v, " ") })
		return view
	}
	for name, l := range map[string]*Log{"replica": r.l, "follower of replica": follower.l} {
		if first, open := l.FirstOpenTransaction(); open {
			x.t.Fatalf("%s %d has an open transaction at offset %d", name, slices.Index(x.replicas, r), first)
		}
		if got, want := live(committedView(x.t, l)), live(maps.Clone(x.truth)); !maps.Equal(got, want) {
			x.t.Fatalf("%s %d has %v, want %v", name, slices.Index(x.replicas, r), got, want)
		}
	}
}

func (x *table) wantHealed() {
	x.t.Helper()
	if !x.heal() {
		x.t.Fatal("the replicas do not repair each other")
	}
	x.each(x.check)
}

// forgetProducers lets the cleaner remove the last batches of the producers too.
func (r *testReplica) forgetProducers() {
	r.l.mu.Lock()
	defer r.l.mu.Unlock()
	r.l.mu.producers.Expire(1 << 62)
}

func TestReplicasWithTransactionsThatAreCompactedToDifferentOffsetsHeal(t *testing.T) {
	x := newTable(t, 2)
	for i := range 4 { // segments of 5 offsets
		x.put(1, fmt.Sprint("kept ", i), "v", fmt.Sprint("deleted ", i), "v")
		x.end(1, i != 1)
		x.put(0, fmt.Sprint("deleted ", i), "-", "last", "v")
		x.roll()
	}
	x.replicas[0].compact(3)
	x.put(0, "last", "v")
	x.roll()
	x.put(0, "active", "v")
	x.replicas[1].compact(3)
	x.replicas[0].removeSegments(0)
	x.replicas[1].removeSegments(10)
	x.wantHealed()
}

// laggingTable has a replica that was never compacted, and one without a tombstone at offset 2.
func laggingTable(t *testing.T) (x *table, lagging, compacted *testReplica) {
	x = newTable(t, 2)
	for _, kv := range [][]string{{"deleted", "v", "a", "v"}, {"deleted", "-", "b", "v"}, {"c", "v", "d", "-"}, {"e", "v"}} {
		x.put(0, kv...)
		x.roll()
	}
	x.put(0, "active", "v")
	x.replicas[1].compact(2)
	return x, x.replicas[0], x.replicas[1]
}

func TestALaggingReplicaTakesThePrefixOfOneThatIsDamagedLater(t *testing.T) {
	x, lagging, compacted := laggingTable(t)
	lagging.removeSegments(2)
	compacted.removeSegments(4)
	must(t, lagging.m.Close())
	var crashes []*vfs.Mem
	lagging = lagging.reopenedOn(lagging.fs, killedAtEachStep(lagging.fs, &crashes))
	lagging.l.SetConfig(compacted.l.Config())
	must(t, lagging.repairFrom(compacted))
	for _, mem := range crashes {
		after := lagging.reopenedOn(mem, mem)
		after.l.SetConfig(compacted.l.Config())
		after.scrub()
		must(t, after.repairFrom(compacted))
		x.check(after)
	}
	x.replicas[0] = lagging
	x.wantHealed()
}

// A fetch of the offsets that one replica lacks fails at the other's damage.
func TestAGapBeforeThePeersDamageFillsAHole(t *testing.T) {
	x := newTable(t, 2)
	for _, kv := range [][]string{{"kept", "v"}, {"a", "1"}, {"a", "2"}, {"b", "-"}, {"c", "v"}} {
		x.put(0, kv...)
		x.roll()
	}
	x.replicas[1].compact(2)
	x.replicas[0].removeSegments(1)
	x.replicas[1].removeSegments(2)
	x.wantHealed()
}

// Only one replica has the key, and the other has removed the tombstone that this one has lost.
func TestAKeyWhoseTombstoneNoReplicaHasIsNotRevived(t *testing.T) {
	x, lagging, compacted := laggingTable(t)
	lagging.removeSegments(2)
	compacted.removeSegments(0)
	x.heal()
	lagging.wantDamage("2-3")
	compacted.wantDamage("0-1")
	lagging.acceptLoss(2, 4, wire.OutcomeUndecided)
	if !x.heal() {
		t.Error("an accepted loss does not end the damage")
	}
}

// Both are compacted to the same offset, but only one has removed the transaction.
func TestARepairLeavesNoTransactionWithoutItsMarker(t *testing.T) {
	x := newTable(t, 2)
	x.put(1, "deleted", "-")
	x.roll()
	x.end(1, true)
	x.put(0, "a", "v")
	x.roll()
	x.put(0, "b", "v", "c", "-")
	x.roll()
	x.put(0, "active", "v")
	x.each((*testReplica).forgetProducers)
	x.replicas[0].compact(1)
	x.replicas[1].compact(4)
	x.replicas[0].removeSegments(1)
	x.replicas[1].removeSegments(3)
	x.wantHealed()
}

// The abort has left the index along with its records, and the commit marker is in another hole.
func TestTheRepairOfTwoHolesHidesNoCommittedRecord(t *testing.T) {
	for _, oneSegment := range []bool{false, true} {
		x := newTable(t, 3)
		r, partial := x.replicas[0], x.replicas[1]
		var ends []int
		for _, write := range []func(){func() { x.put(1, "a", "v") }, func() { x.put(0, "b", "v") }, func() { x.end(1, true) }} {
			write()
			if ends = append(ends, int(r.l.Size())); !oneSegment {
				x.roll()
			}
		}
		x.put(1, "aborted", "v")
		x.end(1, false)
		x.put(1, "c", "v")
		x.end(1, true)
		x.roll()
		r.compact(2)
		corrupt := func(r *testReplica, offset int64) {
			base, end := offset, ends[offset]-slices.Concat([]int{0}, ends)[offset]
			if oneSegment {
				base, end = 0, ends[offset]
			}
			r.restart(func() { r.flip(base, 8*(end-1)) })
			must(t, r.l.ready())
		}
		corrupt(r, 0)
		corrupt(r, 2)
		corrupt(partial, 2)
		must(t, errors.Join(r.l.inspect(0), r.l.inspect(2), partial.l.inspect(2)))
		if err := r.repairFrom(partial); !errors.Is(err, ErrNoIntactCopy) {
			t.Fatal(err)
		}
		if aborted, _ := r.l.AbortedTransactions(0, 1); len(aborted) > 0 {
			t.Errorf("one segment: %t: the committed record counts as aborted", oneSegment)
		}
		must(t, r.repairFrom(x.replicas[2]))
		x.wantHealed()
	}
}

func (x *table) fillRandomly(rng *rand.Rand) {
	producers, stops := []int64{1, 2, 3}, rng.Perm(12) // the round in which a cleaner stops
	for round := range 4 + rng.IntN(5) {
		for range 2 + rng.IntN(6) {
			i := rng.IntN(len(producers))
			var kv []string
			for range 1 + rng.IntN(2) {
				kv = append(kv, fmt.Sprint("k", rng.IntN(8)), []string{"v", "v", "-"}[rng.IntN(3)])
			}
			switch n := rng.IntN(5); {
			case n == 0:
				x.put(0, kv...)
			case n == 1 || x.pending[producers[i]] == nil:
				x.put(producers[i], kv...)
			default:
				if x.end(producers[i], rng.IntN(2) == 0); rng.IntN(4) == 0 {
					producers[i] += 3
				}
			}
		}
		x.roll()
		for i, r := range x.replicas {
			if round < stops[i] {
				r.compact(rng.IntN(4))
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(x.pending)) {
		x.end(id, rng.IntN(2) == 0)
	}
	x.put(0, "last", "v")
	x.roll()
	x.put(0, "active", "v")
}

// damageRandomly removes a segment or corrupts a batch in it, unless it is the last intact copy.
func (r *testReplica) damageRandomly(rng *rand.Rand, damaged map[int64][]*testReplica) {
	segs := *r.l.segments.Load()
	order := rng.Perm(len(segs) - 1)
	if rng.IntN(3) > 0 { // prefer those that another replica has lost
		slices.SortStableFunc(order, func(a, b int) int { return len(damaged[segs[b].base]) - len(damaged[segs[a].base]) })
	}
	for _, i := range order {
		base := segs[i].base
		if len(damaged[base]) == 2 || slices.Contains(damaged[base], r) || segs[i].size.Load() == 0 {
			continue
		}
		if damaged[base] = append(damaged[base], r); rng.IntN(2) == 0 {
			r.removeSegments(base)
			return
		}
		var ends []int
		for s, at := record.Split(readFile(r.t, r.fs, segmentFile(base))), 0; s.Next(); ends = append(ends, at) {
			at += len(s.Batch())
		}
		r.restart(func() { r.flip(base, 8*(ends[rng.IntN(len(ends))]-1)) })
		must(r.t, r.l.ready())
		return
	}
}

func TestIndependentlyCompactedReplicasHealToTheTruth(t *testing.T) {
	seeds, unhealed := seed(t), 0
	for range 25 {
		n := seeds.Uint64()
		t.Run(fmt.Sprint("seed ", n), func(t *testing.T) {
			rng, x := rand.New(rand.NewPCG(n, 0)), newTable(t, 3)
			x.fillRandomly(rng)
			retired, settled := rng.IntN(3) == 0, rng.IntN(2) == 0
			x.each(func(r *testReplica) {
				if retired {
					r.forgetProducers()
				}
				if settled {
					r.compact(1 + rng.IntN(3))
				}
			})
			damaged := map[int64][]*testReplica{}
			for i := range 3 + rng.IntN(6) {
				x.replicas[i%3].damageRandomly(rng, damaged)
			}
			for _, base := range slices.Sorted(maps.Keys(damaged)) {
				x.each(func(r *testReplica) { must(t, r.l.inspect(base)) })
			}
			if !x.heal() {
				if unhealed++; settled && !retired {
					t.Error("replicas that have compacted beyond all expired tombstones do not heal")
				}
				x.each(func(r *testReplica) { t.Log(retired, r.l.Compaction(), r.l.Damage()) })
			}
			x.each(x.check)
			x.each(func(r *testReplica) {
				if r.l.Damaged() {
					return
				}
				r.restart(func() {})
				must(t, r.l.ready())
				r.forgetProducers()
				r.compact(3)
				x.check(r)
			})
		})
	}
	t.Log(unhealed, "cases stayed damaged")
}

// Only the corrupt bytes show that the offsets which the peer lacks were compacted.
func TestALaggingPeerSuppliesTheLastBatchBeforeAGap(t *testing.T) {
	x := newTable(t, 2)
	r, lagging := x.replicas[0], x.replicas[1]
	x.put(0, "a", "1")
	x.put(0, "b", "1")
	lagging.l.SetHighWatermark(2)
	x.replicas = x.replicas[:1]
	x.put(0, "b", "2")
	x.put(0, "b", "3")
	x.roll()
	r.compact(1)
	r.restart(func() { r.flip(0, 8*(record.BatchHeaderSize+2)) })
	r.scrub()
	r.wantDamage("0-2")
	must(t, r.repairFrom(lagging))
	x.check(r)
}
