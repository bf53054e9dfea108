package storage

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"barnabas/internal/protocol/record"
)

// setEpochs overwrites the leader epochs of the batches from index first on, in all segments.
func (r *testReplica) setEpochs(first int, epochs ...int32) {
	i := 0
	for _, s := range *r.l.segments.Load() {
		patch(r.t, r.fs, segmentFile(s.base), func(b []byte) []byte {
			for s := record.Split(b); s.Next(); i++ {
				if i >= first && i-first < len(epochs) {
					s.Batch().SetLeaderEpoch(epochs[i-first])
				}
			}
			return b
		})
	}
}

func (r *testReplica) batchEpochs() (epochs []int32) {
	for s := record.Split(r.bytes()); s.Next(); {
		epochs = append(epochs, s.Batch().LeaderEpoch())
	}
	return epochs
}

// replicaInEpochs has a batch for each epoch, and seven in a segment. It skips the batches at
// the indexes without, as if it had compacted them.
func replicaInEpochs(t *testing.T, epochs []int32, without ...int) *testReplica {
	r := newTestReplica(t, "cleanup.policy", "compact")
	for i, epoch := range epochs {
		if i > 0 && i%7 == 0 {
			roll(t, r.l)
		}
		if !slices.Contains(without, i) {
			_, err := r.l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: 2 * int64(i), LeaderEpoch: epoch}, 2, 1000, fmt.Sprintf("%03d", i)))
			must(t, err)
		}
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	must(t, r.l.saveEpochsSoon())
	return r
}

func (r *testReplica) wantSameAs(peer *testReplica, name string) {
	r.t.Helper()
	if !bytes.Equal(r.bytes(), peer.bytes()) || !slices.Equal(r.l.epochs.all(), peer.l.epochs.all()) {
		r.t.Errorf("%s: the batches have %v, and the checkpoint %v", name, r.batchEpochs(), r.l.epochs.all())
	}
}

// The load does not verify the first changes of epoch.
var manyEpochs = []int32{2, 2, 2, 2, 2, 4, 4, 4, 4, 4, 5, 6, 8, 8, 8, 9, 9}

func TestARunOfWrongEpochsIsRepairedFromThePeers(t *testing.T) {
	peer := replicaInEpochs(t, manyEpochs)
	for name, stop := range map[string]func(*testReplica, func()){
		"idle":    (*testReplica).restart,
		"clean":   func(r *testReplica, change func()) { r.restart(change); must(t, r.l.ready()) },
		"crash":   func(r *testReplica, change func()) { r.crash(change) },
		"running": func(_ *testReplica, change func()) { change() },
		"no checksum": func(r *testReplica, change func()) {
			r.restart(func() { r.removeFile(txnSumsFile); change() })
		},
		"no checkpoint": func(r *testReplica, change func()) {
			r.restart(func() { r.removeFile(epochFile); change() })
			must(t, r.l.ready())
			r.restart(func() {}) // with the checksum of the rebuilt one
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, n := range []int{2, 4} {
				for first := 0; first+n <= len(manyEpochs); first++ {
					for _, epoch := range []int32{-8, 0, 2, 3, 4, 8, 9, 200} {
						r := replicaInEpochs(t, manyEpochs)
						stop(r, func() { r.setEpochs(first, slices.Repeat([]int32{epoch}, n)...) })
						r.l.SetReplicated(true)
						r.scrub()
						r.l.SetHighWatermark(peer.l.EndOffset())
						what := fmt.Sprintf("%d batches from %d in epoch %d", n, first, epoch)
						if !r.compare(peer, peer) {
							t.Errorf("%s: a doubt is left", what)
						}
						r.wantSameAs(peer, what)
					}
				}
			}
		})
	}
}

func TestARunOfWrongEpochsNeedsTwoPeersOrTheCheckpoint(t *testing.T) {
	r, peer := replicaInEpochs(t, manyEpochs), replicaInEpochs(t, manyEpochs)
	r.restart(func() { r.setEpochs(12, 6, 6, 6) })
	if must(t, r.l.ready()); !r.l.defersAt(26) {
		t.Error("the middle of the run is not in doubt")
	}
	r.compare(peer, downPeer{})
	r.wantSameAs(peer, "with the checkpoint")

	r.restart(func() { r.removeFile(epochFile); r.setEpochs(12, 6, 6, 6) })
	wrong := r.bytes()
	if r.compare(peer, downPeer{}) || !bytes.Equal(r.bytes(), wrong) {
		t.Errorf("one peer has decided: the batches have %v", r.batchEpochs())
	}
	r.compare(peer, peer)
	r.wantSameAs(peer, "with two peers")
}

func TestAPeersRunOfWrongEpochsIsNotCopied(t *testing.T) {
	r, wrong, right := replicaInEpochs(t, manyEpochs), replicaInEpochs(t, manyEpochs), replicaInEpochs(t, manyEpochs)
	wrong.setEpochs(2, 4, 4, 4)
	for _, peers := range [][]Peer{{wrong}, {wrong, right}} {
		r.restart(func() { r.removeFile(epochFile) })
		r.compare(peers...)
		r.wantSameAs(right, fmt.Sprint(len(peers), " peers"))
	}
	r.restart(func() { r.setEpochs(0, 1, 1) }) // next to the peer's run
	r.scrub()
	r.compare(wrong, right)
	r.wantSameAs(right, "both are wrong")
}

func TestARunOfWrongEpochsIsRepairedFromCompactedPeers(t *testing.T) {
	want := replicaInEpochs(t, manyEpochs)
	for _, without := range [][]int{{1}, {2}, {3}, {1, 3}} {
		r, peer := replicaInEpochs(t, manyEpochs), replicaInEpochs(t, manyEpochs, without...)
		r.restart(func() { r.setEpochs(1, 3, 3, 3) })
		r.scrub()
		r.compare(peer, peer)
		r.wantSameAs(want, fmt.Sprint("without ", without))
	}
}

// The producers retried two batches on the next leader, but not the third.
func TestTheEpochsOfRetriedBatchesBeforeADivergenceStay(t *testing.T) {
	for _, epochs := range [][2]int32{{2, 3}, {3, 2}} {
		own, other := epochs[0], epochs[1]
		r, peer := replicaInEpochs(t, []int32{1, own, own, own}), replicaInEpochs(t, []int32{1, other, other, other, other}, 3)
		r.l.doubt(offsetRange{4, 8})
		want := r.bytes()
		if r.compare(peer, peer); !bytes.Equal(r.bytes(), want) {
			t.Errorf("the batches have %v", r.batchEpochs())
		}
	}
}

// A leader with a checkpoint from the wrong batches would make its followers truncate.
func TestARunOfWrongEpochsDoesNotReplaceACheckpointWithItsChecksum(t *testing.T) {
	for _, epoch := range []int32{1, 6, 12} {
		r, peer := replicaInEpochs(t, manyEpochs), replicaInEpochs(t, manyEpochs)
		r.restart(func() { r.setEpochs(14, epoch, epoch, epoch) })
		if must(t, r.l.ready()); !slices.Equal(r.l.epochs.all(), peer.l.epochs.all()) {
			t.Errorf("epoch %d: the checkpoint has %v", epoch, r.l.epochs.all())
		}
		r.compare(peer, downPeer{})
		r.wantSameAs(peer, fmt.Sprint("epoch ", epoch))
	}
}

// A follower would copy them, and could not tell from its own checkpoint.
func TestARunOfLoweredEpochsIsNotServed(t *testing.T) {
	r, peer := replicaInEpochs(t, manyEpochs), replicaInEpochs(t, manyEpochs)
	r.restart(func() { r.setEpochs(12, 6, 6) })
	r.l.SetReplicated(true)
	for _, offset := range []int64{24, 26} {
		if _, err := r.Fetch(offset); !errors.Is(err, ErrDamaged) {
			t.Errorf("the read of offset %d returned %v", offset, err)
		}
	}
	r.compare(peer)
	r.wantSameAs(peer, "after the repair")
}

func TestABatchThatMovedIntoADoubtfulTailIsFetchedAgain(t *testing.T) {
	r := newTestReplica(t)
	r.follow(0, 2, 4)
	r.crash(func() { r.moveBatch(2, 8) })
	r.restart(func() { r.moveBatch(1, 8) })
	if r.dropDoubtfulTail(); r.l.EndOffset() != 2 {
		t.Errorf("the follower continues at offset %d", r.l.EndOffset())
	}
}

// No leader lets a follower fetch whose epoch is beyond its own.
func TestALastRunFromAFutureEpochIsDroppedIfNoPeerHasIt(t *testing.T) {
	epochs := []int32{2, 2, 2, 2, 2}
	r, compacted := replicaInEpochs(t, epochs[:4]), replicaInEpochs(t, epochs, 2, 3)
	r.crash(func() { r.setEpochs(2, 130, 130) })
	r.compare(compacted, downPeer{})
	if r.dropDoubtfulTail(); r.l.EndOffset() != 8 {
		t.Fatal("the batches were dropped before all peers were asked")
	}
	r.compare(compacted, compacted)
	if r.dropDoubtfulTail(); r.l.EndOffset() != 4 || r.l.LatestEpoch() != 2 {
		t.Errorf("the log ends at offset %d in epoch %d", r.l.EndOffset(), r.l.LatestEpoch())
	}

	// If the checkpoint has that epoch too, ZooKeeper may have been restored.
	r = replicaInEpochs(t, []int32{2, 2, 130, 130})
	r.crash(func() {})
	r.compare(compacted, compacted)
	if r.dropDoubtfulTail(); r.l.EndOffset() != 8 {
		t.Error("intact batches were dropped")
	}
}
