package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// downPeer is a replica that is not running.
type downPeer struct{}

func (downPeer) Fetch(int64) ([]byte, error) { return nil, errors.New("down") }

func (downPeer) Compaction() (wire.Compaction, error) { return wire.Compaction{}, errors.New("down") }

func (downPeer) String() string { return "down" }

// countingPeer counts the fetches from a peer.
type countingPeer struct {
	Peer
	fetches int
}

func (p *countingPeer) Fetch(offset int64) ([]byte, error) {
	p.fetches++
	return p.Peer.Fetch(offset)
}

// compare makes the attempts that a broker would, and reports whether they left no doubt.
func (r *testReplica) compare(peers ...Peer) bool {
	c := r.m.NewComparer(nil)
	c.pace.set(math.MaxInt64)
	for range 4 {
		if r.l.Damaged() {
			_ = r.repairFrom(peers...) // it may have to wait for a neighbor's comparison
		}
		if c.Compare(r.l, peers, 100) && !r.l.Damaged() {
			return true
		}
	}
	return false
}

// replicaOf has a distinct batch of two records at each offset, with its epoch.
func replicaOf(t *testing.T, bases []int64, epochs ...int32) *testReplica {
	r := newTestReplica(t, "cleanup.policy", "compact")
	for i, base := range bases {
		b := batch(t, record.BatchOptions{BaseOffset: base}, 2, 1000, fmt.Sprintf("%03d", base))
		record.Batch(b).SetLeaderEpoch(epochs[min(i, len(epochs)-1)])
		_, err := r.l.AppendFollower(b)
		must(t, err)
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	return r
}

func (r *testReplica) removeFile(name string) { remove(r.t, r.fs, filepath.Join(part, name)) }

func TestAMovedOffsetWithoutADigestIsRepairedFromThePeers(t *testing.T) {
	bases := []int64{0, 10, 20, 30, 32}
	dense := []int64{0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30, 32}
	for name, notice := range map[string]func(*testReplica){
		"idle scrub": (*testReplica).scrub,
		"restart":    func(r *testReplica) { r.scrub(); r.restart(func() {}); r.scrub() },
		"repair of other damage": func(r *testReplica) {
			r.flip(0, 8*len(r.bytes())-1)
			must(t, r.l.ready())
			must(t, r.l.inspect(0))
			_ = r.repairFrom(replicaOf(t, bases, 1)) // fails if the moved batch is next to the hole
		},
	} {
		for i, by := range []int64{1, -2, 4, -1} {
			r, peer := replicaOf(t, bases, 1), replicaOf(t, bases, 1)
			r.restart(func() { r.removeFile(offsetSumsFile); r.moveBatch(i, by) }) // as Kafka leaves a log
			notice(r)
			wrong := r.bytes()
			if r.compare(downPeer{}, downPeer{}) || r.compare(peer, downPeer{}) || !bytes.Equal(r.bytes(), wrong) {
				t.Fatalf("%s: batch %d was settled without a third replica", name, i)
			}
			if !r.compare(peer, replicaOf(t, bases, 1)) || !bytes.Equal(r.bytes(), peer.bytes()) {
				t.Fatalf("%s: batch %d is still wrong", name, i)
			}
		}
	}
	// The peer that has not compacted has the batch's neighbors as evidence.
	r := replicaOf(t, bases, 1)
	r.restart(func() { r.removeFile(offsetSumsFile); r.moveBatch(1, 4) })
	if r.scrub(); !r.compare(replicaOf(t, dense, 1)) || readAll(t, r.l, 10, 12, 1000)[0].value != "010" {
		t.Error("an uncompacted peer did not decide")
	}
}

func TestGapsAreComparedOnceAndOnePeerOverrulesNothing(t *testing.T) {
	bases := []int64{0, 10, 20, 30}
	r, wrong, right := replicaOf(t, bases, 1), replicaOf(t, bases, 1), &countingPeer{Peer: replicaOf(t, bases, 1)}
	wrong.moveBatch(1, 1)
	want := r.bytes()
	if r.scrub(); !r.compare(right) || right.fetches > 0 {
		t.Errorf("%d fetches for gaps that have a digest", right.fetches)
	}
	for _, peers := range [][]Peer{{wrong}, {wrong, right}} {
		r.restart(func() { r.removeFile(offsetSumsFile) })
		if r.scrub(); !r.compare(peers...) || !bytes.Equal(r.bytes(), want) {
			t.Errorf("with %d peers, the log was changed or is in doubt", len(peers))
		}
	}
	fetches := right.fetches
	r.restart(func() {})
	if r.scrub(); !r.compare(right) || fetches == 0 || right.fetches != fetches {
		t.Errorf("%d fetches, then %d", fetches, right.fetches)
	}
}

func TestCompactionAndMovesConfirmNoOffset(t *testing.T) {
	r, peer := gappedReplica(t), gappedReplica(t)
	r.restart(func() { r.removeFile(offsetSumsFile); r.moveBatch(1, -1) })
	for _, r := range []*testReplica{r, peer} {
		keyed(t, r.l, record.BatchOptions{}, 1, "other", "v")
		r.compactAll()
	}
	r.restart(func() {})
	if !r.compare(peer, peer) || !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Error("the cleaner's digest has confirmed a wrong offset")
	}
}

// Any epoch may flip to any other, whatever the checkpoint knows.
func TestAWrongEpochIsRepairedFromThePeers(t *testing.T) {
	bases, epochs := []int64{0, 2, 4, 6, 8, 10}, []int32{2, 2, 3, 6, 7, 7}
	peer := replicaOf(t, bases, epochs...)
	size := len(peer.bytes()) / len(bases)
	for name, stop := range map[string]func(*testReplica, func()){
		"clean": (*testReplica).restart,
		"crash": func(r *testReplica, change func()) { r.crash(change) },
		"no checksum": func(r *testReplica, change func()) {
			r.restart(func() { r.removeFile(txnSumsFile); change() })
		},
		"no checkpoint": func(r *testReplica, change func()) {
			r.restart(func() { r.removeFile(epochFile); change() })
			must(t, r.l.ready())
			r.restart(func() {}) // with the checksum of the rebuilt one
		},
	} {
		for i := range bases {
			for bit := range 4 {
				r := replicaOf(t, bases, epochs...)
				stop(r, func() { r.flip(0, 8*(i*size+15)+bit) })
				must(t, r.l.ready())
				r.l.SetReplicated(true)
				r.l.SetHighWatermark(12)
				r.scrub()
				if !r.compare(peer, peer) || !bytes.Equal(r.bytes(), peer.bytes()) || !slices.Equal(r.l.epochs.all(), peer.l.epochs.all()) {
					t.Errorf("%s: bit %d of batch %d: the batches have %v, and the checkpoint %v", name, bit, i, r.epochsOf(0), r.l.epochs.all())
				}
			}
		}
	}
}

// A producer's retry puts the same bytes at the same offset in the next leader's log.
func TestTheEpochOfADivergentLogStays(t *testing.T) {
	r, peer := replicaOf(t, []int64{0, 2, 4}, 1, 2, 2), replicaOf(t, []int64{0, 2, 4}, 1, 3, 3)
	r.crash(func() {})
	want := r.bytes()
	if r.compare(peer, peer); !bytes.Equal(r.bytes(), want) || r.l.LatestEpoch() != 2 {
		t.Errorf("the batches have the epochs %v", r.epochsOf(0))
	}
}

// A leader's wrong epoch would make its followers truncate, so it cannot wait for them.
func TestTheCheckpointRestoresAnEpochAtLoad(t *testing.T) {
	bases := []int64{0, 2, 4, 6, 8, 10}
	for _, tc := range []struct {
		epochs     []int32
		batch, bit int
	}{
		{[]int32{3, 3, 3, 3, 3, 3}, 5, 0},
		{[]int32{2, 2, 3, 3, 7, 7}, 5, 2},
		{[]int32{2, 2, 3, 3, 3, 7}, 5, 2},
		{[]int32{2, 2, 3, 3, 3, 7}, 5, 3},
		{[]int32{2, 2, 3, 3, 7, 7}, 2, 0},
		{[]int32{2, 2, 3, 3, 7, 7}, 3, 2},
	} {
		r := replicaOf(t, bases, tc.epochs...)
		must(t, r.l.saveEpochsSoon())
		want, entries := r.bytes(), r.l.epochs.all()
		r.crash(func() { r.flip(0, 8*(tc.batch*len(want)/len(bases)+15)+tc.bit) })
		if !bytes.Equal(r.bytes(), want) || !slices.Equal(r.l.epochs.all(), entries) {
			t.Errorf("%v: the batches have %v, and the checkpoint %v", tc, r.epochsOf(0), r.l.epochs.all())
		}
	}
}

func TestAStaleCheckpointRestoresNoEpoch(t *testing.T) {
	for _, epoch := range []int32{4, 6} {
		r := replicaOf(t, []int64{0, 2, 4}, 2, 3, 5)
		must(t, r.l.saveEpochsSoon())
		must(t, r.l.TruncateTo(4))
		_, err := r.l.Append(AppendRequest{Records: plain(t, 2, 1000, "v"), LeaderEpoch: epoch, LogAppendTime: -1})
		must(t, err)
		want := r.bytes()
		if r.crash(func() {}); !bytes.Equal(r.bytes(), want) || r.l.LatestEpoch() != epoch {
			t.Errorf("the batches have the epochs %v, want %d last", r.epochsOf(0), epoch)
		}
	}
}

func TestATruncationToADoubtfulEpochWaitsBriefly(t *testing.T) {
	r := replicaOf(t, []int64{0, 2, 4}, 2, 2, 3)
	if r.crash(func() {}); r.l.defersAt(6) || !r.l.defersAt(4) {
		t.Error("only the truncation to offset 4 should wait")
	}
	if r.c.advance(maxTruncationDelay); r.l.defersAt(4) {
		t.Error("it still waits")
	}
}

// The checkpoint may not have been saved since the epoch began, so it takes a peer to tell.
func TestARaisedLastEpochNeedsOnePeerAndTheCheckpoint(t *testing.T) {
	r, peer := replicaOf(t, []int64{0, 2, 4}, 2), replicaOf(t, []int64{0, 2, 4}, 2)
	must(t, r.l.saveEpochsSoon())
	r.crash(func() { r.flip(0, 8*(len(peer.bytes())/3*2+15)) })
	if !r.compare(peer, downPeer{}) || !bytes.Equal(r.bytes(), peer.bytes()) || r.l.LatestEpoch() != 2 {
		t.Errorf("the batches have %v, and the checkpoint %v", r.epochsOf(0), r.l.epochs.all())
	}
}

// Recovery sees no neighbor after the last batch of a segment.
func TestALoweredEpochAtTheEndOfASegmentErasesNoEpoch(t *testing.T) {
	for _, saved := range []bool{true, false} {
		r, peer := replicaOf(t, []int64{0, 2, 4, 6}, 4, 6), replicaOf(t, []int64{0, 2, 4, 6, 8}, 4, 6, 6, 6, 7)
		roll(t, r.l)
		_, err := r.l.AppendFollower(peer.bytes()[len(r.bytes()):])
		if must(t, err); saved {
			must(t, r.l.saveEpochsSoon())
		}
		r.crash(func() { r.flip(0, 8*(len(peer.bytes())/5*3+15)+1) })
		if !saved {
			r.scrub()
			r.compare(peer, peer)
		}
		if !bytes.Equal(r.bytes(), peer.bytes()) || !slices.Equal(r.l.epochs.all(), peer.l.epochs.all()) {
			t.Errorf("saved=%v: the batches have %v, and the checkpoint %v", saved, r.epochsOf(0), r.l.epochs.all())
		}
	}
}

// No leader lets a follower fetch whose epoch is beyond its own.
func TestALastBatchFromAFutureEpochIsDroppedIfNoPeerHasIt(t *testing.T) {
	r, compacted := replicaOf(t, []int64{0, 2, 4}, 2), replicaOf(t, []int64{0, 10}, 2)
	r.crash(func() { r.flip(0, 8*(len(r.bytes())/3*2+14)) })
	r.l.SetHighWatermark(6)
	r.compare(downPeer{})
	if r.dropDoubtfulTail(); r.l.EndOffset() != 6 {
		t.Fatal("the batch was dropped before a peer was asked")
	}
	r.compare(compacted)
	if r.dropDoubtfulTail(); r.l.EndOffset() != 4 || r.l.LatestEpoch() != 2 {
		t.Errorf("the log ends at offset %d in epoch %d", r.l.EndOffset(), r.l.LatestEpoch())
	}
}

// A producer wrote the same batch at the offsets 2 and 6, and compaction here removed the first.
func TestALaggingPeersDuplicateOverrulesNoBatch(t *testing.T) {
	r, peer := replicaOf(t, nil), replicaOf(t, nil)
	for i, value := range []string{"a", "twice", "b", "twice", "c"} {
		b := batch(t, record.BatchOptions{BaseOffset: 2 * int64(i)}, 2, 1000, value)
		record.Batch(b).SetLeaderEpoch(1)
		_, err := peer.l.AppendFollower(b)
		if must(t, err); i != 1 && i != 2 {
			_, err = r.l.AppendFollower(b)
			must(t, err)
		}
	}
	r.restart(func() { r.removeFile(offsetSumsFile) })
	peer.l.SetHighWatermark(6)
	r.scrub()
	r.compare(peer)
	r.wantDamage("")
	if peer.l.SetHighWatermark(10); !r.compare(peer) {
		t.Error("the doubt stays after the peer has caught up")
	}
}

// A leader crashed with an uncommitted batch, which the producer retried on the next leader.
func TestARetriedLastBatchIsNotCorrupt(t *testing.T) {
	r, peer := replicaOf(t, []int64{0, 2}, 2), replicaOf(t, []int64{0, 2, 4}, 2, 2, 3)
	retried := peer.bytes()[len(r.bytes()):]
	record.Batch(retried).SetLeaderEpoch(2)
	_, err := r.l.AppendFollower(retried)
	must(t, errors.Join(err, r.l.saveEpochsSoon()))
	want := r.bytes()
	r.crash(func() {})
	if r.compare(peer, peer); !bytes.Equal(r.bytes(), want) || r.l.dir().damage.detected.Load() > 0 {
		t.Fatalf("an intact batch was repaired: the batches have the epochs %v", r.epochsOf(0))
	}
	if must(t, r.l.TruncateTo(4)); !r.compare(peer, peer) {
		t.Error("the doubt stays after the truncation")
	}
}

func TestACorruptCheckpointDoesNotConfirmTheLastEpoch(t *testing.T) {
	r := replicaOf(t, []int64{0, 2, 4, 6}, 0)
	r.restart(func() {
		patch(t, r.fs, filepath.Join(part, epochFile), func(b []byte) []byte { return bytes.Replace(b, []byte("\n0 0"), []byte("\n4 0"), 1) })
		patch(t, r.fs, segmentFile(0), func(b []byte) []byte { record.Batch(b[len(b)/4*3:]).SetLeaderEpoch(4); return b })
	})
	must(t, r.l.ready())
	if !r.l.HasSuspect() || !r.l.DoubtsLastEpoch() {
		t.Fatal("the last batch could win an election")
	}
	peer := replicaOf(t, []int64{0, 2, 4, 6}, 0)
	if !r.compare(peer, peer) || !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Errorf("the batches have the epochs %v", r.batchEpochs())
	}
}
