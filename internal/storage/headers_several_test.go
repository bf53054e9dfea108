package storage

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/internal/protocol/record"
)

// The batches replace a checkpoint that has no checksum.
func TestAReplacedCheckpointIsEvidenceAfterARestart(t *testing.T) {
	for _, c := range []struct{ right, wrong []int32 }{
		{[]int32{1}, []int32{0}},
		{[]int32{0, 0, 0}, []int32{0, 4, 8}},
		{[]int32{3, 3, 3}, []int32{2, 2, 2}},
	} {
		r, peer := replicaInEpochs(t, c.right), replicaInEpochs(t, c.right)
		r.restart(func() { r.setEpochs(0, c.wrong...); must(t, r.fs.RemoveAll(filepath.Join(part, txnSumsFile))) })
		for range 2 {
			must(t, r.l.ready())
			r.restart(func() {})
		}
		must(t, r.l.ready())
		r.compareAsLeader(peer, downPeer{})
		r.compare(peer, downPeer{})
		r.wantSameAs(peer, fmt.Sprint(c.wrong))
	}
}

func TestAReplacedCheckpointSaysNothingOfLaterRecords(t *testing.T) {
	r := replicaInEpochs(t, []int32{3, 3})
	r.restart(func() { r.setEpochs(0, 2, 2); r.removeFile(txnSumsFile) })
	must(t, r.l.ready())
	must(t, r.l.TruncateTo(2))
	if d := &r.l.doubts; !d.had(1, 3) || d.had(2, 3) || d.had(4, 3) {
		t.Errorf("it has %v", d.replaced.all())
	}
}

func TestLoweredEpochsAreRepairedAfterACompaction(t *testing.T) {
	r, peer := replicaOf(t, nil), replicaOf(t, nil)
	for i, epoch := range []int32{0, 0, 1, 1, 5, 5} {
		b := record.NewBuilder(record.BatchOptions{BaseOffset: int64(i), LeaderEpoch: epoch})
		b.Append(1000, []byte{byte(i)}, []byte("v"))
		set, err := b.Build()
		must(t, err)
		for _, l := range []*Log{r.l, peer.l} {
			_, err = l.AppendFollower(set)
			must(t, err)
			l.SetHighWatermark(l.EndOffset())
		}
	}
	r.restart(func() { r.setEpochs(2, 0, 0) })
	r.l.SetReplicated(true)
	must(t, r.l.ready())
	r.compactAll()
	r.scrub()
	r.compare(peer, downPeer{})
	r.wantSameAs(peer, "after the comparison")
}

// raisedPairs are the amounts by which the batches at the offsets 2 and 4 are raised.
var raisedPairs = [][2]int64{{8, 8}, {1, 1}, {8, 16}}

var threeBatches = []int64{0, 2, 4}

func TestRaisedLastOffsetsAreRestoredAfterACleanShutdown(t *testing.T) {
	for _, by := range raisedPairs {
		r := replicaOf(t, threeBatches, 2)
		want := r.bytes()
		r.restart(func() { r.moveBatch(1, by[0]); r.moveBatch(2, by[1]) })
		if must(t, r.l.ready()); !bytes.Equal(r.bytes(), want) {
			t.Errorf("%v: the log ends at offset %d", by, r.l.EndOffset())
		}
	}
}

func TestRaisedLastOffsetsAreFetchedAgain(t *testing.T) {
	for _, by := range raisedPairs {
		r := replicaOf(t, threeBatches, 2)
		r.crash(func() { r.moveBatch(1, by[0]); r.moveBatch(2, by[1]) })
		if r.dropDoubtfulTail(); r.l.EndOffset() != 2 {
			t.Errorf("%v: the follower continues at offset %d", by, r.l.EndOffset())
		}
	}
}

func TestALeaderRepairsRaisedLastOffsetsFromOnePeer(t *testing.T) {
	for name, corrupt := range map[string]func(*testReplica, [2]int64){
		"at once": func(r *testReplica, by [2]int64) { r.crash(func() { r.moveBatch(1, by[0]); r.moveBatch(2, by[1]) }) },
		"in turn": func(r *testReplica, by [2]int64) {
			r.crash(func() { r.moveBatch(2, by[1]) })
			r.l.KeepDoubtfulTail()
			r.restart(func() { r.moveBatch(1, by[0]) })
		},
	} {
		for _, by := range raisedPairs {
			r, peer := replicaOf(t, threeBatches, 2), replicaOf(t, threeBatches, 2)
			corrupt(r, by)
			must(t, r.l.ready())
			r.l.KeepDoubtfulTail()
			r.m.NewAwaitedComparer(nil).CompareSuspect(r.l, []Peer{codedPeer{peer}, downPeer{}}, 100, func(change func() error) error { return change() })
			if r.l.HasSuspect() || !bytes.Equal(r.bytes(), peer.bytes()) {
				t.Errorf("%s, %v: the log ends at offset %d; damage: %v", name, by, r.l.EndOffset(), r.l.Damage())
			}
		}
	}
}

func TestRaisedOffsetsBeforeNewRecordsAreRepairedTogether(t *testing.T) {
	r, peer, want := replicaOf(t, threeBatches, 2), replicaOf(t, threeBatches, 2), replicaOf(t, []int64{0, 2, 4, 14}, 2)
	r.crash(func() { r.moveBatch(1, 8); r.moveBatch(2, 8) })
	r.l.KeepDoubtfulTail()
	_, err := r.l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: 14, LeaderEpoch: 2}, 2, 1000, "014"))
	must(t, err)
	r.l.SetHighWatermark(16)
	r.compareAsLeader(codedPeer{peer}, downPeer{})
	if r.compare(peer); r.l.Rejections() != 1 || !bytes.Equal(r.bytes(), want.bytes()) {
		t.Errorf("the log has %d batches; damage: %v", len(r.batchEpochs()), r.l.Damage())
	}
}

// A repair below the one that seems in order would leave the log without the records between them.
func TestSwappedOffsetsAreDamageTogether(t *testing.T) {
	r, peer := replicaOf(t, []int64{0, 10, 12, 14, 16}, 2), replicaOf(t, []int64{0, 10, 12, 14, 16}, 2)
	roll(t, r.l)
	r.restart(func() { r.moveBatch(1, 4); r.moveBatch(3, -4) })
	r.scrub()
	if err := r.repairFrom(peer); err != nil || !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Errorf("the log has %d batches: %v", len(r.batchEpochs()), err)
	}
}

// Followers may not have committed them, so only the comparison of a suspect batch sees theirs.
func TestTwoRaisedLastEpochsAreSuspect(t *testing.T) {
	r, peer := replicaInEpochs(t, []int32{0, 0, 0}), replicaInEpochs(t, []int32{0, 0, 0})
	if r.crash(func() { r.setEpochs(1, 4, 4) }); !r.l.HasSuspect() {
		t.Error("the last batch is not suspect")
	}
	r.compareAsLeader(peer, downPeer{})
	r.wantSameAs(peer, "after the comparison")
}

// The first batch then seems to show that the name of the second segment is wrong.
func TestRaisedOffsetsAroundASegmentBoundaryRenameNoSegment(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		r, peer := newTestReplica(t, "cleanup.policy", policy), replicaOf(t, threeBatches, 2)
		set, size := peer.bytes(), len(peer.bytes())/3
		_, err := r.l.AppendFollower(set[:2*size])
		must(t, err)
		roll(t, r.l)
		_, err = r.l.AppendFollower(set[2*size:])
		must(t, err)
		r.l.SetHighWatermark(6)
		r.restart(func() { r.moveBatch(1, 4); r.flip(4, 8*7+3) })
		if r.scrub(); !r.compare(peer) || r.l.EndOffset() != 6 || !bytes.Equal(r.bytes(), peer.bytes()) {
			t.Errorf("%s: the log ends at offset %d; damage: %v", policy, r.l.EndOffset(), r.l.Damage())
		}
	}
}

func TestAnyNumberOfRaisedLastOffsetsIsRepaired(t *testing.T) {
	for _, n := range []int{9, compareBatches + 9} {
		var bases []int64
		for i := range n + 1 {
			bases = append(bases, int64(2*i))
		}
		peer := replicaOf(t, bases, 2)
		raised := func(stop func(*testReplica, func())) *testReplica {
			r := replicaOf(t, bases, 2)
			stop(r, func() {
				patch(t, r.fs, segmentFile(0), func(b []byte) []byte {
					s := record.Split(b)
					for s.Next(); s.Next(); {
						s.Batch().SetBaseOffset(s.Batch().BaseOffset() + 1<<12)
					}
					return b
				})
			})
			must(t, r.l.ready())
			return r
		}
		for name, stop := range map[string]func(*testReplica, func()){
			"crash":    func(r *testReplica, change func()) { r.crash(change) },
			"shutdown": (*testReplica).restart,
		} {
			follower, leader := raised(stop), raised(stop)
			if follower.dropDoubtfulTail(); follower.l.EndOffset() != 2 {
				t.Errorf("%d batches, %s: the follower continues at offset %d", n, name, follower.l.EndOffset())
			}
			leader.l.KeepDoubtfulTail()
			if !leader.compareAsLeader(codedPeer{peer}) || leader.l.EndOffset() != peer.l.EndOffset() || !bytes.Equal(leader.bytes(), peer.bytes()) {
				t.Errorf("%d batches, %s: the leader ends at offset %d; damage: %v", n, name, leader.l.EndOffset(), leader.l.Damage())
			}
		}
	}
}

// The follower that waits to be truncated has the batch, but has not learned that it is committed.
func TestAnUncommittedCopySecondsACommittedOne(t *testing.T) {
	right := []int32{0, 3, 4}
	r, committed, lagging := replicaInEpochs(t, right), replicaInEpochs(t, right), replicaInEpochs(t, right[:2])
	lagging.l.hw.Store(2)
	r.restart(func() { r.setEpochs(1, 1); r.removeFile(epochFile) })
	r.compare(committed, downPeer{})
	if end := r.l.EndOffsetForEpoch(3); end.Epoch != 1 || !r.l.DefersTruncation(end, 3, 4) {
		t.Errorf("the follower is truncated at %+v before it is asked", end)
	}
	r.compare(committed, uncommittedPeer{lagging})
	r.wantSameAs(committed, "after the comparison")
}

func TestARefutedCheckpointGetsNoChecksum(t *testing.T) {
	right := []int32{12, 12, 13}
	r, peer := replicaInEpochs(t, right), replicaInEpochs(t, right)
	r.restart(func() {
		patch(t, r.fs, filepath.Join(part, epochFile), func(b []byte) []byte { return bytes.Replace(b, []byte("13 "), []byte("93 "), 1) })
	})
	r.compare(peer) // which saves the checksums, but not the checkpoint
	r.crash(func() {})
	r.wantSameAs(peer, "after a crash")
}

// The batch was the only sign of its epoch.
func TestACorruptOffsetIsRepairedWithoutTheEpochCheckpoint(t *testing.T) {
	r, peer := replicaOf(t, []int64{0}, 0), replicaOf(t, []int64{0, 2, 4, 6}, 0, 4, 7)
	roll(t, r.l)
	_, err := r.l.AppendFollower(peer.bytes()[len(r.bytes()):])
	must(t, err)
	roll(t, r.l)
	r.l.SetHighWatermark(8)
	r.restart(func() {
		r.flip(2, 8*3)
		r.removeFile(epochFile)
		r.removeFile(manifestFile)
		r.removeFile(manifestCopy)
	})
	if r.scrub(); !r.compare(peer) || !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Errorf("damage: %v; epochs: %v", r.l.Damage(), r.l.epochs.all())
	}
}

// Each cleaner has rewritten the batch, so its CRC differs.
func TestACompactedBatchIsFoundByItsProducer(t *testing.T) {
	build := func(value string, epoch int32) *testReplica {
		r := replicaOf(t, []int64{0}, 0)
		set := slices.Concat(batch(t, record.BatchOptions{BaseOffset: 2, LeaderEpoch: epoch, Producer: &record.Producer{ID: 7}}, 2, 1000, value),
			batch(t, record.BatchOptions{BaseOffset: 4, LeaderEpoch: 4}, 2, 1000, "v"))
		_, err := r.l.AppendFollower(set)
		must(t, err)
		r.l.SetHighWatermark(6)
		return r
	}
	r, peer := build("ours", 4), build("theirs", 0)
	r.l.Doubt(2)
	if r.compare(peer, peer); r.l.EpochForOffset(2) != 0 {
		t.Errorf("the batches have the epochs %v", r.batchEpochs())
	}
}
