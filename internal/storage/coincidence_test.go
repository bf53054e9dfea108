package storage

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// The tests of this file apply faults that hide each other.

func TestACheckpointAndLastBatchWithTheSameWrongEpochAreInDoubt(t *testing.T) {
	batches := history(t, "000")
	r := unsyncedReplica(t, batches)
	r.restart(func() {
		r.corruptBatch(batches[2], func(b []byte) { record.Batch(b).SetLeaderEpoch(8) })
		must(t, vfs.WriteFile(r.fs, part+"/"+epochFile, []byte("0\n1\n8 0\n"), 0o644))
	})
	if r.l.Vouches(4) || !r.l.doubts.has(4) || r.l.EpochForOffset(0) != 0 {
		t.Errorf("doubts %v, and the log begins in epoch %d", r.l.doubts.all(), r.l.EpochForOffset(0))
	}
}

// The second recovery finds two empty segments, as if their records had not been fsynced.
func TestAMissingSegmentStaysDamageIfRecoveryEmptiesTheNext(t *testing.T) {
	batches := history(t, "0000011")
	r := unsyncedReplica(t, batches)
	must(t, r.l.checkpoint())
	must(t, r.m.Checkpoint())
	lowPoint := func() {
		must(t, vfs.WriteFile(r.fs, "/d/"+recoveryPointFile, []byte("0\n1\nt 0 0\n"), 0o644))
		must(t, r.fs.RemoveAll("/d/"+bootFile))
	}
	r.kill(func() {
		lowPoint()
		removeMatching(t, r.fs, offsetName(0, ".*"))
		r.corruptBatch(batches[5], flipValue)
	})
	r.kill(lowPoint)
	r.wantDamage("0-9")
	r.wantCut(10, wire.CutBlocked)
	r.resumeFrom(batches[5])
	r.wantCut(14, wire.CutNone)
}

// The batch at offset 8 moves up, so the log still ends where it did at the clean shutdown.
func TestARaisedOffsetHidesNoRemovedActiveSegment(t *testing.T) {
	for _, lost := range []int{1, 4} {
		batches := history(t, "00000")
		r := unsyncedReplica(t, batches)
		roll(t, r.l)
		_, err := r.l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: 10}, lost, 1, "lost"))
		must(t, err)
		var survey Survey
		r.restart(func() {
			removeMatching(t, r.fs, offsetName(10, ".*"))
			r.corruptBatch(batches[4], func(b []byte) { b[7] ^= byte(lost) })
			survey, err = TakeSurvey(r.fs, []string{"/d"}, "boot")
			must(t, err)
		})
		if must(t, r.l.ready()); r.l.EndOffset() != 10 || !survey.Shrunk(r.m, tp0) {
			t.Errorf("%d records are lost, and the log ends at %d", lost, r.l.EndOffset())
		}
	}
}

// The batch seems to reach beyond the next segment, into a later epoch.
func TestACorruptOffsetDeltaChangesNoEpochAndRemovesNoSegment(t *testing.T) {
	batches := history(t, "0000077")
	r := unsyncedReplica(t, batches)
	must(t, r.l.checkpoint())
	must(t, r.m.Checkpoint())
	want := slices.Clone(batches[4])
	want[23] ^= 1
	r.kill(func() {
		r.corruptBatch(batches[4], func(b []byte) { copy(b, want) })
		r.corruptBatch(batches[5], flipValue)
	})
	r.kill(func() {})
	if data := readFile(t, r.fs, segmentFile(0)); !bytes.HasSuffix(data, want) {
		t.Error("the batch was changed or truncated")
	}
	r.wantCut(10, wire.CutBlocked)
	r.resumeFrom(batches[5])
	r.wantCut(14, wire.CutNone)
}

// The batch before the truncation seems to end beyond the truncated ones.
func TestARaisedLastOffsetHidesNoTruncatedRecords(t *testing.T) {
	batches := history(t, "0000")
	r := unsyncedReplica(t, batches)
	r.kill(func() { r.corruptBatch(batches[2], flipValue) })
	r.kill(func() { r.corruptBatch(batches[1], func(b []byte) { b[7] ^= 8 }) })
	r.wantCut(12, wire.CutBlocked)
	diverged := batch(t, record.BatchOptions{BaseOffset: 2}, 2, 1, "other")
	if grew, err := r.l.Resume(diverged, currentEpoch); grew || err != nil || r.l.EndOffset() != 12 {
		t.Fatalf("a peer without the last batch replaced it: %v", err)
	}
	peer := bytes.Join(batches[1:3], nil)
	_, err := r.l.Resume(peer, currentEpoch)
	must(t, err)
	r.resumeFrom(peer)
	r.wantCut(8, wire.CutNone)
}

// Without a later snapshot, recovery replays the log across the missing marker.
func TestARepairEndsATransactionWhoseMarkerWasMissing(t *testing.T) {
	for script, want := range map[string]int64{"1:a=1 | 1:abort b=1 | c=1": 4, "1:a=1 | 1:commit b=1 | 1:c=1": 3} {
		r, peer := scripted(t, script), scripted(t, script)
		must(t, errors.Join(r.l.checkpoint(), r.m.Checkpoint()))
		r.kill(func() { removeMatching(t, r.fs, offsetName(1, ".*"), "*"+snapshotSuffix) })
		must(t, r.repairFrom(peer))
		for range 2 {
			if r.l.SetHighWatermark(4); r.l.LastStableOffset() != want {
				t.Errorf("%s: the last stable offset is %d, want %d", script, r.l.LastStableOffset(), want)
			}
			r.reload()
		}
	}
}
