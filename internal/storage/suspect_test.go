package storage

import (
	"bytes"
	"errors"
	"math"
	"path/filepath"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// codedPeer fails with the error codes of a broker.
type codedPeer struct{ Peer }

func (p codedPeer) Fetch(offset int64) ([]byte, error) {
	set, err := p.Peer.Fetch(offset)
	if err != nil {
		return nil, Code(err)
	}
	return set, nil
}

// compareAsLeader makes one attempt, and reports whether the suspicion has ended.
func (r *testReplica) compareAsLeader(peers ...Peer) bool {
	c := r.m.NewComparer(nil)
	c.pace.set(math.MaxInt64)
	c.CompareSuspect(r.l, peers, 100, func(change func() error) error { return change() })
	c.Compare(r.l, peers, 100)
	return !r.l.HasSuspect()
}

func (r *testReplica) setLastEpoch(epoch int32) {
	patch(r.t, r.fs, segmentFile(0), func(b []byte) []byte {
		var last record.Batch
		for s := record.Split(b); s.Next(); {
			last = s.Batch()
		}
		last.SetLeaderEpoch(epoch)
		return b
	})
}

// The restart saves a checkpoint with the wrong epoch.
func TestASuspectEpochNeedsOnePeerAfterARestart(t *testing.T) {
	for _, bases := range [][]int64{{0}, {0, 2, 4}} {
		r, peer := replicaOf(t, bases, 2), replicaOf(t, bases, 2)
		r.crash(func() { r.setLastEpoch(6) })
		r.restart(func() {})
		if must(t, r.l.ready()); r.compareAsLeader(replicaOf(t, bases[:len(bases)-1], 2), downPeer{}) {
			t.Errorf("%v: the suspicion ended while a replica was down", bases)
		}
		if !r.compareAsLeader(peer, downPeer{}) || !bytes.Equal(r.bytes(), peer.bytes()) || r.l.LatestEpoch() != 2 {
			t.Errorf("%v: the batches have %v, and the checkpoint %v", bases, r.epochsOf(0), r.l.epochs.all())
		}
	}
}

// The checkpoints then cover the wrong header.
func TestASuspicionSurvivesAPowerLoss(t *testing.T) {
	for end, corrupt := range map[int64]func(*testReplica){
		4: func(r *testReplica) { r.setLastEpoch(6) },
		2: func(r *testReplica) { r.moveBatch(1, 3) },
	} {
		r := replicaOf(t, []int64{0, 2}, 2)
		r.crash(func() { corrupt(r) })
		must(t, errors.Join(r.l.checkpoint(), r.l.dir().saveRecoveryPoints(true)))
		disk := r.fs.CrashClone(vfs.LoseUnsynced, nil)
		r.crash(func() { r.fs = disk })
		if got, err := r.l.LogEnd(); err != nil || got.Offset != end || !r.l.HasSuspect() {
			t.Errorf("the log reports the end offset %d, want %d; suspect: %t; %v", got.Offset, end, r.l.HasSuspect(), err)
		}
	}
}

func TestOnePeerDoesNotRaiseASuspectEpoch(t *testing.T) {
	r := replicaOf(t, []int64{0}, 0)
	want := r.bytes()
	if r.crash(func() {}); !r.compareAsLeader(replicaOf(t, []int64{0}, 1)) || !bytes.Equal(r.bytes(), want) {
		t.Errorf("the batch has the epoch %d", r.epochsOf(0)[0])
	}
}

func TestASuspectBatchTakesTheLowestEpoch(t *testing.T) {
	for _, other := range []int32{1, 12} {
		r, wrong, right := replicaOf(t, []int64{0}, 0), replicaOf(t, []int64{0}, other), replicaOf(t, []int64{0}, 0)
		r.crash(func() { r.setLastEpoch(8) })
		if !r.compareAsLeader(wrong, right) || !bytes.Equal(r.bytes(), right.bytes()) {
			t.Errorf("beside epoch %d, the batch has %v", other, r.epochsOf(0))
		}
	}
}

// Recovery has erased epoch 1, so the batch before the wrong one looks corrupt too.
func TestALastEpochBelowItsPredecessorsIsSuspect(t *testing.T) {
	bases := []int64{0, 2, 4, 6}
	r, peer := replicaOf(t, bases[:2], 0), replicaOf(t, bases, 0, 0, 1)
	must(t, r.l.saveEpochsSoon())
	_, err := r.l.AppendFollower(peer.bytes()[len(r.bytes()):])
	must(t, err)
	r.crash(func() { r.setLastEpoch(0) })
	if r.scrub(); !r.l.HasSuspect() || !r.compareAsLeader(peer, downPeer{}) {
		t.Fatalf("suspect: %t; the batches have %v, and the checkpoint %v; damage: %v", r.l.HasSuspect(), r.epochsOf(0), r.l.epochs.all(), r.l.Damage())
	}
	if got := r.l.EndOffsetForEpoch(1); got != (EpochEnd{1, 8}) || !r.compare(peer) || !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Errorf("epoch 1 ends at %+v, and the batches have %v", got, r.epochsOf(0))
	}
}

func TestAMoveKeepsTheLastBatchDoubtful(t *testing.T) {
	r := &testReplica{t: t, fs: vfs.NewMem(), c: newClock()}
	r.m, r.l = movable(t, r.fs, r.c)
	r.follow(0, 2)
	disk := r.fs.CrashClone(vfs.KillProcess, nil)
	must(t, r.m.Close())
	name := filepath.Join(r.l.path(), offsetName(0, logSuffix))
	patch(t, disk, name, func(b []byte) []byte { record.Batch(b[len(b)/2:]).SetBaseOffset(6); return b })
	m, _ := movable(t, disk, r.c)
	must(t, m.Move(tp0, "/b"))
	m.Tick(r.c.Now())
	must(t, m.Close())
	m, l := movable(t, disk, r.c)
	defer m.Close()
	if end, err := l.LogEnd(); err != nil || l.Dir() != "/b" || end.Offset != 2 {
		t.Errorf("the log in %s reports the end offset %d: %v", l.Dir(), end.Offset, err)
	}
}

func TestASuspectBatchThatNoPeerHasIsKept(t *testing.T) {
	r := replicaOf(t, []int64{0, 2, 4}, 2, 2, 3)
	want := r.bytes()
	if r.crash(func() {}); !r.l.HasSuspect() {
		t.Fatal("the checkpoint was saved")
	}
	if !r.compareAsLeader(replicaOf(t, []int64{0, 2}, 2), codedPeer{replicaOf(t, nil)}) || !bytes.Equal(r.bytes(), want) {
		t.Errorf("the batches have the epochs %v", r.epochsOf(0))
	}
}

func TestASavedEpochIsNotSuspect(t *testing.T) {
	r := replicaOf(t, []int64{0, 2, 4}, 2, 2, 3)
	must(t, r.l.saveEpochsSoon())
	if r.crash(func() {}); r.l.HasSuspect() {
		t.Error("followers would wait after any crash")
	}
}

func TestACheckpointRestoresARaisedLastOffsetAfterACrash(t *testing.T) {
	r := newTestReplica(t)
	r.follow(0)
	want := r.bytes()
	r.restart(func() {})
	if r.crash(func() { r.moveBatch(0, 4) }); !bytes.Equal(r.bytes(), want) {
		t.Errorf("the log ends at offset %d", r.l.EndOffset())
	}
}

func TestARaisedLastOffsetIsDoubtfulAfterACleanShutdown(t *testing.T) {
	r := newTestReplica(t)
	r.follow(0, 2)
	r.restart(func() { remove(t, r.fs, filepath.Join(r.l.Dir(), recoveryPointFile)); r.moveBatch(1, 1) })
	if end, err := r.l.LogEnd(); err != nil || end.Offset != 2 {
		t.Errorf("the log reports the end offset %d: %v", end.Offset, err)
	}
}

// The corrupt first segment keeps the two batches from being judged together.
func TestACorruptEpochBeforeASuspectBatchDoesNotProtectIt(t *testing.T) {
	r, peer := replicaOf(t, []int64{0}, 0), replicaOf(t, []int64{0, 2, 4}, 0)
	roll(t, r.l)
	_, err := r.l.AppendFollower(peer.bytes()[len(r.bytes()):])
	must(t, errors.Join(err, r.l.checkpoint(), r.m.Checkpoint()))
	r.crash(func() {
		r.flip(0, 8*10+6)
		r.removeFile(epochFile)
		r.flip(2, 8*15+3)
		r.flip(2, 8*(len(peer.bytes())/3+15))
	})
	r.compareAsLeader(peer, downPeer{})
	if got := epochAt(*r.l.segments.Load(), 4).epoch; got != 0 {
		t.Errorf("the last batch has epoch %d", got)
	}
}
