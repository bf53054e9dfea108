package storage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// testReplica is a log on a disk of its own, and a Peer for other logs.
type testReplica struct {
	t       *testing.T
	fs      *vfs.Mem
	c       *clock
	m       *Manager
	l       *Log
	unknown bool // it does not report expired tombstones, like Kafka
}

func newTestReplica(t *testing.T, kv ...string) *testReplica {
	r := &testReplica{t: t, fs: vfs.NewMem(), c: newClock()}
	r.m = open(t, options(t, r.fs, r.c))
	r.l = create(t, r.m, topicConfig(t, kv...))
	t.Cleanup(func() { must(t, r.m.Close()) })
	return r
}

// filledReplica has five segments of 20 offsets, in batches of two.
func filledReplica(t *testing.T) *testReplica {
	r := newTestReplica(t)
	for i := range 50 {
		if i > 0 && i%10 == 0 {
			roll(t, r.l)
		}
		_, err := r.l.Append(AppendRequest{Records: plain(t, 2, r.c.Now().UnixMilli(), fmt.Sprint("value ", i)), LeaderEpoch: int32(i / 25), LogAppendTime: -1})
		must(t, err)
	}
	r.l.SetHighWatermark(100)
	return r
}

func (r *testReplica) String() string { return "peer" }

func (r *testReplica) Fetch(offset int64) ([]byte, error) {
	s, err := r.l.Read(offset, 300, r.l.HighWatermark(), true)
	defer s.Release()
	if errors.Is(err, ErrDamaged) {
		err = errors.Join(err, ErrPeerDamaged)
	}
	b := make([]byte, s.Len)
	if len(b) > 0 {
		_, err = s.ReadAt(b, 0)
	}
	return b, err
}

func (r *testReplica) Compaction() (wire.Compaction, error) {
	if r.unknown {
		return wire.Compaction{Expired: math.MaxInt64}, nil
	}
	return r.l.Compaction(), nil
}

// restart changes the files while the log is closed.
func (r *testReplica) restart(change func()) {
	c := r.l.Config()
	must(r.t, r.m.Close())
	change()
	r.m = open(r.t, options(r.t, r.fs, r.c))
	r.l, _ = r.m.Log(tp0)
	r.l.SetConfig(c)
}

func segmentFile(base int64) string {
	return filepath.Join(part, layout.OffsetName(base, layout.LogSuffix))
}

func (r *testReplica) removeSegments(bases ...int64) {
	r.restart(func() {
		for name := range list(r.t, r.fs, part) {
			if slices.ContainsFunc(bases, func(base int64) bool { return strings.HasPrefix(name, layout.OffsetName(base, ".")) }) {
				remove(r.t, r.fs, filepath.Join(part, name))
			}
		}
	})
	must(r.t, r.l.ready())
}

func (r *testReplica) flip(base int64, bit int) {
	patch(r.t, r.fs, segmentFile(base), func(b []byte) []byte { b[bit/8] ^= 1 << (bit % 8); return b })
}

func (r *testReplica) bytes() (all []byte) {
	for _, name := range slices.Sorted(maps.Keys(list(r.t, r.fs, part))) {
		if strings.HasSuffix(name, layout.LogSuffix) {
			all = append(all, readFile(r.t, r.fs, filepath.Join(part, name))...)
		}
	}
	return all
}

func (r *testReplica) scrub() {
	s := r.m.newScrubber(r.m.dirs[0])
	s.pace.Set(math.MaxInt64)
	s.pass()
}

func (r *testReplica) wantDamage(want string) {
	r.t.Helper()
	var got []string
	for _, d := range r.l.Damage() {
		got = append(got, fmt.Sprint(d.First, "-", d.End-1))
	}
	if strings.Join(got, " ") != want {
		r.t.Fatalf("damage is %v, want %q", got, want)
	}
}

func (r *testReplica) repairFrom(peers ...Peer) error { return r.m.Repair(r.l, peers) }

func (r *testReplica) acceptLoss(first, end int64, outcome wire.Outcome) bool {
	damaged, _ := r.l.AcceptLoss(wire.Loss{First: first, End: end, Outcome: outcome})
	return damaged
}

func TestMissingRecordsAreAnErrorUntilTheyAreRepaired(t *testing.T) {
	shorten := func(size func(int) int) func(*testReplica) {
		return func(r *testReplica) {
			r.restart(func() { patch(t, r.fs, segmentFile(20), func(b []byte) []byte { return b[:size(len(b))] }) })
		}
	}
	peer := filledReplica(t)
	for want, damage := range map[string]func(*testReplica){
		"0-19 20-39": func(r *testReplica) { r.removeSegments(0, 20) },
		"60-79":      func(r *testReplica) { r.removeSegments(60) },
		"30-39":      shorten(func(n int) int { return n / 2 }),
		"38-39":      shorten(func(n int) int { return n - 1 }),
	} {
		r := filledReplica(t)
		damage(r)
		for range 2 {
			if start := r.l.StartOffset(); start != 0 {
				t.Fatalf("%s: the log start offset is %d", want, start)
			}
			r.wantDamage(want)
			if _, err := r.Fetch(r.l.Damage()[0].First); !errors.Is(err, ErrDamaged) {
				t.Fatalf("%s: read error = %v, want ErrDamaged", want, err)
			}
			if n := len(readAll(t, r.l, 80, 100, 1000)); n != 20 {
				t.Fatalf("%s: read %d records after the damage", want, n)
			}
			if err := r.repairFrom(absentPeer{}); !errors.Is(err, ErrNoIntactCopy) {
				t.Fatalf("repair without a peer = %v, want ErrNoIntactCopy", err)
			}
			r.restart(func() {})
		}
		must(t, r.l.ready())
		must(t, r.repairFrom(peer))
		if copied := r.m.DamageStats().RepairedBytes; !bytes.Equal(r.bytes(), peer.bytes()) || copied > int64(len(peer.bytes())*2/5) {
			t.Errorf("%s: the logs differ, or %d bytes are too many", want, copied)
		}
		r.restart(func() {})
		r.scrub()
		r.wantDamage("")
	}
}

// Any bit of a cold segment may flip, also in the offsets and epochs that no CRC covers.
//
//race:off tries corruption at many places
func TestAFlippedBitIsNeverServedAndIsRepaired(t *testing.T) {
	peer, rng := filledReplica(t), seed(t)
	want, size := readAll(t, peer.l, 0, 100, 1000), len(peer.bytes())/5-20
	for range 300 {
		r := filledReplica(t)
		base, bit := 20*rng.Int64N(4), rng.IntN(8*size)
		if rng.IntN(2) == 0 {
			bit = rng.IntN(8 * 17) // of the first header
		}
		r.restart(func() { r.flip(base, bit) })
		for offset := int64(0); offset < 100; offset += 2 {
			if _, err := r.Fetch(offset); err == nil && !slices.Equal(readAll(t, r.l, offset, offset+2, 1), want[offset:offset+2]) {
				t.Fatalf("bit %d of segment %d: wrong records at offset %d", bit, base, offset)
			}
		}
		if d := r.l.Damage(); len(d) != 1 || (d[0].End-d[0].First != 2 && d[0] != Damage{First: base, End: base + 20, File: segmentFile(base)}) {
			t.Fatalf("bit %d of segment %d: damage is %v, want one batch, or the span if only its hash shows the fault", bit, base, d)
		}
		must(t, r.repairFrom(peer))
		if !bytes.Equal(r.bytes(), peer.bytes()) {
			t.Fatalf("bit %d of segment %d: the logs differ", bit, base)
		}
	}
}

func TestMissingRecordsFailTheQueriesThatDependOnThem(t *testing.T) {
	r := filledReplica(t)
	r.removeSegments(0)
	if _, _, err := r.l.OffsetForTimestamp(0); !errors.Is(err, ErrDamaged) {
		t.Errorf("search by timestamp: error = %v, want ErrDamaged", err)
	}
	r.removeSegments(40)
	if _, err := r.l.AbortedTransactions(20, 100); !errors.Is(err, ErrDamaged) {
		t.Errorf("aborted transactions across the damage: error = %v, want ErrDamaged", err)
	}
	_, err := r.l.AbortedTransactions(60, 100)
	must(t, err)
}

//race:off tries corruption at many places
func TestPeersWithOtherDamageComplementEachOther(t *testing.T) {
	a, b, c := filledReplica(t), filledReplica(t), filledReplica(t)
	want := a.bytes()
	a.removeSegments(20)
	b.restart(func() { b.flip(20, 8*70) })
	c.restart(func() { c.flip(20, 8*400) })
	must(t, a.repairFrom(b, c))
	if !bytes.Equal(a.bytes(), want) {
		t.Error("the repaired log differs from the original, want the same bytes")
	}
}

func TestRepairRejectsOtherHistories(t *testing.T) {
	r := filledReplica(t)
	r.removeSegments(60)
	lagging, diverged, gapped := filledReplica(t), newTestReplica(t), filledReplica(t)
	lagging.l.SetHighWatermark(70)
	for range 50 {
		appendPlain(t, diverged.l, 2, 0, "of epoch 0")
	}
	diverged.l.SetHighWatermark(100)
	gapped.restart(func() { asKafkaLeftIt(t, gapped.fs); removeMatching(t, gapped.fs, layout.OffsetName(60, ".*")) })
	for reason, peer := range map[string]Peer{"high watermark": lagging, "leader epoch 0, expected 1": diverged, "lacks the offset": gapped} {
		if err := r.repairFrom(peer); !errors.Is(err, ErrNoIntactCopy) || !strings.Contains(err.Error(), reason) {
			t.Errorf("repair error = %v, want ErrNoIntactCopy with %q", err, reason)
		}
		r.wantDamage("60-79")
	}
}

func TestRepairDoesNotRestoreDeletedRecords(t *testing.T) {
	r := filledReplica(t)
	_, err := r.l.DeleteRecordsTo(31)
	must(t, err)
	r.removeSegments(0, 20)
	r.wantDamage("31-39")
	must(t, r.repairFrom(filledReplica(t)))
	if r.l.StartOffset() != 31 || bytes.Contains(r.bytes(), []byte("value 14")) || len(readAll(t, r.l, 31, 100, 1000)) != 69 {
		t.Error("the log does not have exactly the offsets from 31 on")
	}
}

func TestAnAcceptedLossDropsOnlyWhatNoPeerHas(t *testing.T) {
	a, b := filledReplica(t), filledReplica(t)
	a.removeSegments(20)
	b.restart(func() { b.flip(20, 8*70) })
	if a.acceptLoss(0, 20, wire.OutcomeUndecided) || !a.acceptLoss(20, 22, wire.OutcomeUndecided) {
		t.Fatal("only damaged offsets can be accepted")
	}
	must(t, a.repairFrom(b))
	a.restart(func() {})
	if n := len(readAll(t, a.l, 0, 100, 1000)); n != 98 {
		t.Errorf("read %d records, want 98", n)
	}
}

func TestTruncationRefetchesTheDamageOfItsSegment(t *testing.T) {
	r := filledReplica(t)
	r.removeSegments(60)
	must(t, r.l.TruncateTo(70))
	if r.wantDamage(""); r.l.EndOffset() != 60 {
		t.Errorf("the log ends at %d, want 60", r.l.EndOffset())
	}
}

func TestTruncationKeepsTheRecordsAfterDamage(t *testing.T) {
	for _, start := range []int64{0, 64} { // damage below the start is never repaired
		r := filledReplica(t)
		r.restart(func() { r.flip(60, 8*70) })
		r.l.Verify(60, 1)
		_, err := r.l.DeleteRecordsTo(start)
		must(t, err)
		if start == 0 {
			if err := r.l.TruncateTo(76); err == nil || !strings.Contains(err.Error(), "waits for the repair") || r.l.EndOffset() != 100 {
				t.Fatalf(`TruncateTo = %v, end offset = %d; want "waits for the repair" and 100`, err, r.l.EndOffset())
			}
			must(t, r.repairFrom(filledReplica(t)))
		}
		must(t, r.l.TruncateTo(76))
		if n := len(readAll(t, r.l, start, 76, 1000)); r.l.StartOffset() != start || r.l.EndOffset() != 76 || n != int(76-start) {
			t.Errorf("%d records at offsets %d to %d, want all from %d to 76", n, r.l.StartOffset(), r.l.EndOffset(), start)
		}
	}
}

func TestAWrongStartInTheEpochCheckpointIsNoDamage(t *testing.T) {
	for _, start := range []int64{44, 56} { // instead of 50, and too old for a load to verify
		r := filledReplica(t)
		r.restart(func() {})
		must(t, r.l.ready())
		entries := r.l.epochs.All()
		entries[1].Start = start
		r.l.epochs.Set(entries)
		r.scrub()
		r.wantDamage("")
	}
}

func TestAFlippedOffsetDoesNotChangeTheEpochs(t *testing.T) {
	for bit := range 64 {
		r := filledReplica(t)
		want := r.l.epochs.All()
		r.restart(func() { r.flip(0, bit) })
		if must(t, r.l.ready()); !slices.Equal(r.l.epochs.All(), want) {
			t.Errorf("bit %d: epochs are %v", bit, r.l.epochs.All())
		}
	}
}

// Kafka and older releases do not update the manifest.
func TestAStaleManifestReportsNoDamage(t *testing.T) {
	for name, change := range map[string]func(*testReplica){
		"retention": func(r *testReplica) {
			r.l.SetConfig(topicConfig(t, "retention.bytes", "1000"))
			must(t, r.l.retain(r.c.Now().UnixMilli()))
		},
		"compaction": func(r *testReplica) {
			r.l.SetConfig(topicConfig(t, "cleanup.policy", "compact"))
			cleanAll(t, r.m)
		},
		"truncation": func(r *testReplica) {
			must(t, r.l.TruncateTo(30))
			for range 3 {
				_, err := r.l.Append(AppendRequest{Records: plain(t, 25, 0, ""), LeaderEpoch: 2, LogAppendTime: -1})
				must(t, err)
				roll(t, r.l)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, path := filledReplica(t), filepath.Join(part, manifestFile)
			must(t, r.l.checkpoint())
			stale := readFile(t, r.fs, path)
			change(r)
			want := contents(t, r.l)
			r.restart(func() {
				must(t, vfs.WriteFile(r.fs, path, stale, 0o644))
				r.disown()
				must(t, vfs.WriteFile(r.fs, "/d/"+layout.LogStartFile, []byte("0\n0\n"), 0o644)) // as they rewrite it
			})
			if got := contents(t, r.l); got != want {
				t.Errorf("the log has %s, want %s", got, want)
			}
			r.wantDamage("")
		})
	}
}

func TestRepairOfACompactedLogRevivesNothing(t *testing.T) {
	build := func(compact bool) *testReplica {
		r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "0", "segment.index.bytes", "1000")
		txn := record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 1}}
		for i, step := range []func(){
			func() { keyed(t, r.l, record.BatchOptions{}, 1, "before", "1", "kept", "1") },
			func() {
				keyed(t, r.l, record.BatchOptions{}, 1, "before", "-", "after", "1", "also kept", "1")
				keyed(t, r.l, txn, 1, "aborted", "1")
			},
			func() {
				keyed(t, r.l, record.BatchOptions{}, 1, "after", "-")
				_, err := r.l.Append(AppendRequest{Records: control(t, 1, 0, false, 1), Origin: Coordinator, LogAppendTime: -1})
				must(t, err)
			},
			func() { keyed(t, r.l, record.BatchOptions{}, 1, "last", "1") },
		} {
			step()
			roll(t, r.l)
			if r.l.SetHighWatermark(r.l.EndOffset()); compact && i >= 2 {
				c := *r.l.Config()
				r.l.SetConfig(topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "0", "segment.bytes", "14"))
				cleanAll(t, r.m)
				r.l.SetConfig(&c)
				r.c.advance(time.Second)
			}
		}
		return r
	}
	for i := range 8 {
		r, peer := build(i&1 != 0), build(i&2 != 0)
		peer.unknown = i&4 != 0
		if expired := r.l.Compaction().Expired; (expired > 0) != (i&1 != 0) {
			t.Fatalf("case %d: tombstones have expired below %d", i, expired)
		}
		r.removeSegments(2)
		r.wantDamage("2-5")
		must(t, r.repairFrom(peer))
		r.restart(func() {})
		view := committedView(t, r.l)
		maps.DeleteFunc(view, func(_, v string) bool { return strings.HasSuffix(v, " ") }) // tombstones
		if got := fmt.Sprint(view); got != "map[also kept:4 1 kept:1 1 last:8 1]" {
			t.Errorf(`case %d: live keys = %s, want "also kept" at 4, "kept" at 1 and "last" at 8`, i, got)
		}
	}
}

//race:off tries a fault at each step
func TestARepairSurvivesACrashAtEachStep(t *testing.T) {
	peer, rng := filledReplica(t), seed(t)
	r := filledReplica(t)
	r.restart(func() { r.flip(40, 8*70); remove(t, r.fs, segmentFile(0)) })
	must(t, r.m.Close())
	var crashes []*vfs.Mem
	r.m = open(t, options(t, vfs.NewFaulty(r.fs, func(op vfs.Op, _ string, _ int) error {
		if op != vfs.OpRead && op != vfs.OpOpen {
			crashes = append(crashes, r.fs.CrashClone(vfs.KillProcess, rng))
		}
		return nil
	}), r.c))
	r.l, _ = r.m.Log(tp0)
	r.l.Verify(40, 1)
	must(t, r.repairFrom(peer))
	for i, fsys := range crashes {
		after := &testReplica{t: t, fs: fsys, c: r.c, m: open(t, options(t, fsys, r.c))}
		after.l, _ = after.m.Log(tp0)
		after.scrub()
		must(t, after.repairFrom(peer))
		if !bytes.Equal(after.bytes(), peer.bytes()) {
			t.Errorf("the log differs after crash %d", i)
		}
		must(t, after.m.Close())
	}
}

func TestScrubbingLoadsOnlyDamagedLogs(t *testing.T) {
	r := filledReplica(t)
	r.restart(func() {})
	r.scrub()
	if s := r.m.ScrubStats()[0]; r.l.state.Load() != unloaded || s.Bytes < int64(len(r.bytes())) || !s.Completed.Equal(r.c.Now()) {
		t.Fatalf("log state = %d, scrub stats = %+v; want it unloaded and wholly scrubbed", r.l.state.Load(), s)
	}
	r.flip(20, 8*70)
	r.scrub()
	r.wantDamage("20-21")
}

func TestScrubbingCoversTheActiveSegmentAndRemovedFiles(t *testing.T) {
	r := filledReplica(t)
	want := r.bytes()
	remove(t, r.fs, segmentFile(40)) // still open, so it is rewritten without a peer
	r.flip(80, 8*70)
	r.scrub()
	r.wantDamage("80-81")
	must(t, r.repairFrom(filledReplica(t)))
	if !bytes.Equal(r.bytes(), want) {
		t.Error("the repaired log differs from the original, want the same bytes")
	}
	if info := appendPlain(t, r.l, 1, 0, "next"); info.FirstOffset != 100 {
		t.Errorf("first offset after the repair = %d, want 100", info.FirstOffset)
	}
}

func TestScrubbingKeepsToItsRateAndResumesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := filledReplica(t)
		must(t, r.m.Close())
		o := options(t, r.fs, r.c)
		o.Manual, o.Now, o.Config = false, time.Now, nil
		var err error
		o.Config, err = config.NewBroker(map[string]string{"broker.id": "1", "log.retention.ms": "-1", "log.scrub.bytes.per.second": "1024"})
		must(t, err)
		// A pass takes over three minutes, and starts after one.
		for run, complete := range []bool{false, true} {
			r.m = open(t, o)
			<-time.After(4*time.Minute + time.Second)
			if s := r.m.ScrubStats()[0]; s.Completed.IsZero() == complete || s.Bytes == 0 {
				t.Errorf("run %d: scrub stats = %+v, want some bytes, and complete: %t", run, s, complete)
			}
			must(t, r.m.Close())
		}
	})
}

func TestAWideAcceptedLossLeavesTheReplicasEqual(t *testing.T) {
	for _, peerFirst := range []bool{false, true} {
		r, peer := filledReplica(t), filledReplica(t)
		r.removeSegments(20)
		size := len(readFile(t, peer.fs, segmentFile(20))) / 10
		peer.restart(func() {
			for _, batch := range []int{1, 2, 3, 7} {
				peer.flip(20, 8*(batch*size+65))
			}
		})
		peer.scrub()
		peer.wantDamage("22-27 34-35")
		order := []*testReplica{r, peer}
		if peerFirst {
			slices.Reverse(order)
		}
		for i, x := range order {
			x.acceptLoss(20, 40, wire.OutcomeUndecided)
			must(t, x.repairFrom(order[1-i]))
		}
		if !bytes.Equal(r.bytes(), peer.bytes()) {
			t.Errorf("the replica has %d bytes, and its peer %d", len(r.bytes()), len(peer.bytes()))
		}
	}
}

func TestAnIntactBatchBeforeACorruptLengthIsNoDamage(t *testing.T) {
	r := filledReplica(t)
	size := len(readFile(t, r.fs, segmentFile(20))) / 10
	r.restart(func() {
		r.flip(20, 8*(3*size-2))
		r.flip(20, 8*(4*size+9))
	})
	r.l.Verify(24, size)
	r.wantDamage("24-25 28-29")
}

func TestRepairsAreExpectedOnlyAfterDamage(t *testing.T) {
	r := filledReplica(t)
	expected := func() bool {
		select {
		case <-r.m.RepairsExpected():
			return true
		default:
			return false
		}
	}
	r.restart(func() {})
	r.scrub()
	if expected() {
		t.Fatal("repairs are expected of an intact log")
	}
	r.removeSegments(60)
	if logs := r.m.LogsToRepair(); !expected() || len(logs) != 1 {
		t.Fatalf("after the loss of a segment, repairs are expected: %v, of %d logs", expected(), len(logs))
	}
}
