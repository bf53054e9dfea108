package storage

import (
	"bytes"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// knowingPeer is a replica that runs this release.
type knowingPeer struct{ *testReplica }

func (p knowingPeer) KnowsSegment(offset int64) bool { return p.l.KnowsSegment(offset) }

// compareSegments makes a broker's attempts, and reports whether they settled everything.
func (r *testReplica) compareSegments(peers ...Peer) bool {
	c := r.m.NewComparer(nil)
	c.pace.set(math.MaxInt64)
	for range 2 { // the first may put batch headers in doubt
		if c.Compare(r.l, peers, 100); c.CompareSegments(r.l, peers, 100) {
			return true
		}
	}
	return false
}

// overwriteUnlisted overwrites a segment of a stopped replica that has no list of segments.
func (r *testReplica) overwriteUnlisted(base int64, data []byte) {
	r.restart(func() {
		r.removeFile(manifestFile)
		r.overwrite(base, data)
	})
	must(r.t, r.l.ready())
	r.l.SetHighWatermark(r.l.EndOffset())
}

func inEpoch(data []byte, epoch int32) []byte {
	for s := record.Split(data); s.Next(); {
		s.Batch().SetLeaderEpoch(epoch)
	}
	return data
}

func TestASegmentWithoutAFingerprintIsComparedWithPeers(t *testing.T) {
	a, b := filledReplica(t), filledReplica(t)
	for name, peers := range map[string][]Peer{"two agree": {a, b}, "one is sure": {downPeer{}, knowingPeer{a}}} {
		for _, base := range []int64{0, 20, 60, 80} {
			t.Run(fmt.Sprint(name, "/", base), func(t *testing.T) {
				r, data := filledReplica(t), otherSegment(t, base, 10, "other")
				must(t, r.l.SetTopicID(wire.UUID{1}))
				r.overwriteUnlisted(base, data)
				if !slices.Contains(r.m.TakeUnconfirmed(), r.l) || !r.compareSegments(peers...) || r.l.Rejections() != 1 {
					t.Fatalf("the comparison is not queued or not settled; %d rejections", r.l.Rejections())
				}
				r.wantDamage(fmt.Sprint(base, "-", base+19))
				r.wantRepairedFrom(a)
				if !bytes.Equal(r.cutFiles(), data) {
					t.Error("the file is not kept")
				}
			})
		}
	}
}

func TestAForeignSegmentInAnotherEpochIsComparedWithPeers(t *testing.T) {
	a, b, r := filledReplica(t), filledReplica(t), filledReplica(t)
	r.overwriteUnlisted(60, inEpoch(otherSegment(t, 60, 10, "other"), 0))
	r.compareSegments(a, b)
	r.wantDamage("60-79")
	r.wantRepairedFrom(a)
}

func TestTheOnlySegmentIsComparedAfterARestart(t *testing.T) {
	fill := func() *testReplica {
		r := newTestReplica(t)
		_, err := r.l.AppendFollower(otherSegment(t, 0, 3, "value"))
		must(t, err)
		r.l.SetHighWatermark(6)
		return r
	}
	a, b, r := fill(), fill(), fill()
	r.restart(func() { r.overwrite(0, otherSegment(t, 0, 3, "other")) })
	appendPlain(t, r.l, 2, 1, "not replicated yet")
	r.compareSegments(a, b)
	r.wantDamage("0-5")
	must(t, r.repairFrom(a))
	if got := r.bytes(); !bytes.HasPrefix(got, a.bytes()) || !bytes.Contains(got, []byte("not replicated yet")) {
		t.Error("the log lacks the peer's records or its own")
	}
}

func TestOneUnsurePeerOverrulesNoSegment(t *testing.T) {
	r, foreign, third := filledReplica(t), filledReplica(t), filledReplica(t)
	must(t, r.l.SetTopicID(wire.UUID{1}))
	foreign.overwriteUnlisted(20, otherSegment(t, 20, 10, "other"))
	third.overwriteUnlisted(20, otherSegment(t, 20, 10, "third"))
	r.overwriteUnlisted(20, readFile(t, r.fs, segmentFile(20)))
	if r.compareSegments(knowingPeer{foreign}, downPeer{}) {
		t.Error("the comparison does not wait for the other replica")
	}
	if !r.compareSegments(knowingPeer{foreign}, knowingPeer{third}) {
		t.Error("the comparison does not end")
	}
	r.wantDamage("")
}

// The peer was down while the topic was deleted by hand and created again, and is sure of its old files.
func TestOnePeerOverrulesNoSegmentWithoutATopicID(t *testing.T) {
	r, stale := newTestReplica(t), filledReplica(t)
	_, err := r.l.AppendFollower(otherSegment(t, 0, 3, "recreated"))
	must(t, err)
	r.reload()
	r.compareSegments(knowingPeer{stale})
	r.wantDamage("")
}

// The followers of an unclean leader have committed other records at its offsets.
func TestDivergedPeersOverruleNoSegment(t *testing.T) {
	a, b, r := filledReplica(t), filledReplica(t), filledReplica(t)
	must(t, r.l.TruncateTo(60))
	_, err := r.l.AppendFollower(inEpoch(otherSegment(t, 60, 20, "other"), 2))
	must(t, err)
	r.overwriteUnlisted(60, readFile(t, r.fs, segmentFile(60)))
	r.compareSegments(knowingPeer{a}, knowingPeer{b})
	r.wantDamage("")
}

func TestACompactedBatchConfirmsASegment(t *testing.T) {
	withRecords := func(offsets ...int64) *testReplica {
		b := record.NewBuilder(record.BatchOptions{})
		for _, offset := range offsets {
			b.AppendRecord(&record.Record{Offset: offset, Timestamp: 1000 + offset, Key: fmt.Append(nil, offset), Value: []byte("v")})
		}
		b.KeepLastOffset(2)
		data, err := b.Build()
		must(t, err)
		r := newTestReplica(t, "cleanup.policy", "compact")
		_, err = r.l.AppendFollower(data)
		must(t, err)
		r.l.SetHighWatermark(3)
		return r
	}
	r := withRecords(0, 1, 2)
	r.reload()
	if r.l.KnowsSegment(0) || !r.compareSegments(withRecords(1), withRecords(1)) || !r.l.KnowsSegment(0) {
		t.Error("the comparison has not confirmed the segment")
	}
}

func TestAFingerprintIsComparedUntilAPeerConfirmsIt(t *testing.T) {
	r, peer := filledReplica(t), &countingPeer{Peer: filledReplica(t)}
	r.overwriteUnlisted(20, readFile(t, r.fs, segmentFile(20)))
	must(t, r.l.checkpoint())
	r.reload()
	c := r.m.NewComparer(nil)
	c.pace.set(math.MaxInt64)
	if !c.CompareSegments(r.l, []Peer{peer, peer}, 1) || peer.fetches != 5 {
		t.Fatalf("%d fetches for 5 segments", peer.fetches)
	}
	if r.reload(); len(r.m.TakeUnconfirmed()) > 0 {
		t.Error("the confirmation is lost at a restart")
	}
}

func TestTheCleanerWaitsForTheFirstComparisonOfSegments(t *testing.T) {
	for _, attempted := range []bool{false, true} {
		r := filledReplica(t)
		r.overwriteUnlisted(20, otherSegment(t, 20, 10, "other"))
		r.m.TakeUnconfirmed()
		now := r.c.Now()
		if _, ok := r.l.cleanable(now.UnixMilli()); ok {
			t.Fatal("the cleaner does not wait")
		}
		if attempted {
			r.compareSegments(downPeer{})
		} else {
			now = now.Add(unconfirmedCleanerWait)
		}
		if _, ok := r.l.cleanable(now.UnixMilli()); !ok {
			t.Errorf("the cleaner still waits; attempted: %t", attempted)
		}
	}
}

func TestTheOnlySegmentInAnotherEpochIsRepaired(t *testing.T) {
	fill := func() *testReplica {
		r := newTestReplica(t)
		_, err := r.l.AppendFollower(inEpoch(otherSegment(t, 0, 3, "value"), 2))
		must(t, err)
		r.l.SetHighWatermark(6)
		return r
	}
	for _, epoch := range []int32{1, 3} {
		a, b, r := fill(), fill(), fill()
		r.restart(func() { r.overwrite(0, inEpoch(otherSegment(t, 0, 3, "other"), epoch)) })
		must(t, r.l.ready())
		if !r.compare(a, b) { // of the headers alone, which must not accept the epoch
			t.Errorf("epoch %d: doubts or damage remain: %v", epoch, r.l.Damage())
		}
		r.wantRepairedFrom(a)
	}
}

// A checkpoint that lags still has the epoch in which the diverged peers have those offsets.
func TestDivergedPeersOverruleNoSegmentOfAnUnsavedEpoch(t *testing.T) {
	for name, restarts := range map[string]int{"after the crash": 0, "after another restart": 1} {
		t.Run(name, func(t *testing.T) {
			a, b, r := filledReplica(t), filledReplica(t), filledReplica(t)
			must(t, r.l.TruncateTo(60))
			r.reload()
			saved := readFile(t, r.fs, filepath.Join(part, epochFile))
			_, err := r.l.Append(AppendRequest{Records: plain(t, 2, r.c.Now().UnixMilli(), "of the unclean leader"), LeaderEpoch: 2, LogAppendTime: -1})
			must(t, err)
			want := r.bytes()
			r.kill(func() { must(t, vfs.WriteFile(r.fs, filepath.Join(part, epochFile), saved, 0o644)) })
			must(t, r.l.ready())
			for range restarts {
				r.reload()
			}
			r.l.SetHighWatermark(r.l.EndOffset())
			r.compareSegments(knowingPeer{a}, knowingPeer{b})
			r.wantDamage("")
			if !bytes.Equal(r.bytes(), want) {
				t.Error("the log has changed")
			}
		})
	}
}

func TestOnePeerOverrulesASegmentThatGrewWhileTheBrokerWasStopped(t *testing.T) {
	fill := func() *testReplica {
		r := newTestReplica(t)
		must(t, r.l.SetTopicID(wire.UUID{1}))
		_, err := r.l.AppendFollower(otherSegment(t, 0, 3, "value"))
		must(t, err)
		r.l.SetHighWatermark(6)
		return r
	}
	peer, r := fill(), fill()
	r.restart(func() { r.overwrite(0, otherSegment(t, 0, 5, "other")) })
	r.compareSegments(peer)
	r.wantDamage("0-9")
	must(t, r.repairFrom(peer))
	if stats := r.m.DamageStats(); !bytes.Equal(r.bytes(), peer.bytes()) || stats.LostOffsets != 0 || stats.Repaired != 1 {
		t.Errorf("the records differ, or the repair counts as a loss: %+v", stats)
	}
}
