package storage

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

const currentEpoch = 9

// history returns batches of two records, one for each digit, which is its leader epoch.
func history(t *testing.T, epochs string) (batches [][]byte) {
	for i, e := range epochs {
		batches = append(batches, batch(t, record.BatchOptions{BaseOffset: int64(2 * i), LeaderEpoch: e - '0'}, 2, 1_700_000_000_000, fmt.Sprintf("value %02d", i)))
	}
	return batches
}

// unsyncedReplica has rolled after every five batches, and has no recovery point.
func unsyncedReplica(t *testing.T, batches [][]byte) *testReplica {
	r := newTestReplica(t)
	for i, b := range batches {
		if i > 0 && i%5 == 0 {
			r.l.mu.Lock()
			err := r.l.rollLocked(r.l.EndOffset(), r.c.Now().UnixMilli())
			r.l.mu.Unlock()
			must(t, err)
		}
		_, err := r.l.AppendFollower(b)
		must(t, err)
	}
	return r
}

// kill changes the files after kill -9, and recovers the log.
func (r *testReplica) kill(change func()) {
	left := r.fs.CrashClone(vfs.KillProcess, nil)
	r.restart(func() { r.fs = left; change() })
}

// corruptBatch changes a batch in place.
func (r *testReplica) corruptBatch(b []byte, change func([]byte)) {
	for _, name := range slices.Sorted(maps.Keys(list(r.t, r.fs, part))) {
		if strings.HasSuffix(name, logSuffix) {
			patch(r.t, r.fs, part+"/"+name, func(data []byte) []byte {
				if i := bytes.Index(data, b); i >= 0 {
					change(data[i : i+len(b)])
				}
				return data
			})
		}
	}
}

func flipValue(b []byte) { b[len(b)-2] ^= 1 }

// resumeFrom resumes a log as far as a peer's batches allow.
func (r *testReplica) resumeFrom(peer []byte) (grew bool) {
	for {
		set := peer
		for s := record.Split(peer); s.Next() && s.Batch().BaseOffset() < r.l.EndOffset(); {
			set = set[len(s.Batch()):]
		}
		more, err := r.l.Resume(set[:min(len(set), 300)], currentEpoch)
		if must(r.t, err); !more {
			return grew
		}
		grew = true
	}
}

func (r *testReplica) wantCut(end int64, want wire.Cut) {
	r.t.Helper()
	cut, err := r.l.Cut(currentEpoch)
	if must(r.t, err); cut != want || r.l.EndOffset() != end {
		r.t.Fatalf("the log ends at %d with cut %d, want %d with %d", r.l.EndOffset(), cut, end, want)
	}
}

func TestReplicasThatRecoveryTruncatedComplementEachOther(t *testing.T) {
	batches, rng := history(t, "00011222223333456"), seed(t)
	want := bytes.Join(batches, nil)
	for range 100 {
		var replicas []*testReplica
		intact := make([]int, len(batches)) // the replica that keeps each batch
		for i := range intact {
			intact[i] = rng.IntN(3)
		}
		for id := range 3 {
			r := unsyncedReplica(t, batches)
			r.kill(func() {
				for i, b := range batches {
					if intact[i] != id && rng.IntN(4) == 0 {
						at := []int{8 + rng.IntN(4), 16 + rng.IntN(len(b)-16)}[rng.IntN(2)] // not the offset or epoch
						r.corruptBatch(b, func(b []byte) { b[at] ^= 1 << rng.IntN(8) })
					}
				}
			})
			replicas = append(replicas, r)
		}
		for grew := true; grew; {
			grew = false
			for _, r := range replicas {
				for _, peer := range replicas {
					if cut, _ := r.l.Cut(currentEpoch); cut != wire.CutNone && r.resumeFrom(peer.bytes()) {
						grew = true
					}
				}
				if rng.IntN(3) == 0 {
					r.kill(func() {})
				}
			}
		}
		if !slices.ContainsFunc(replicas, func(r *testReplica) bool { return bytes.Equal(r.bytes(), want) }) {
			t.Fatalf("no replica is whole: they end at %d, %d and %d", replicas[0].l.EndOffset(), replicas[1].l.EndOffset(), replicas[2].l.EndOffset())
		}
	}
}

func TestResumeFillsZeroedPagesOnlyFromItsOwnHistory(t *testing.T) {
	batches := history(t, "00022")
	r := unsyncedReplica(t, batches)
	r.kill(func() {
		r.corruptBatch(batches[2], func(b []byte) { clear(b) })
		r.corruptBatch(batches[3], func(b []byte) { clear(b) })
	})
	r.wantCut(4, wire.CutBlocked)
	r.resumeFrom(bytes.Join(history(t, "00111"), nil))
	r.wantCut(4, wire.CutBlocked)
	r.resumeFrom(bytes.Join(batches[:4], nil))
	r.wantCut(10, wire.CutNone)
}

func TestResumeDoesNotContinueALogThatHasSinceDiverged(t *testing.T) {
	batches := history(t, "00022")
	r := unsyncedReplica(t, batches)
	r.kill(func() { r.corruptBatch(batches[2], flipValue) })
	_, err := r.l.AppendFollower(history(t, "001")[2]) // of the same size, from another leader
	must(t, err)
	if r.resumeFrom(nil) {
		t.Fatalf("epoch 2 was appended after a batch that its leader never had")
	}
}

func TestResumeTakesNoRecordValueForABatch(t *testing.T) {
	batches := history(t, "000")
	batches[1] = batch(t, record.BatchOptions{BaseOffset: 2}, 2, 1, string(batches[2]))
	r := unsyncedReplica(t, batches[:2])
	r.kill(func() { r.corruptBatch(batches[1], func(b []byte) { b[8] ^= 1 }) })
	r.resumeFrom(bytes.Join(batches[:2], nil))
	r.wantCut(4, wire.CutNone)
}

func TestResumeTakesNoCompactedBatch(t *testing.T) {
	batches := history(t, "0000")
	r := unsyncedReplica(t, batches)
	r.kill(func() { r.corruptBatch(batches[1], flipValue) })
	r.resumeFrom(slices.Concat(batches[0], batches[2]))
	r.wantCut(2, wire.CutBlocked)
}

func TestResumeReplacesABatchWhoseEpochOrOffsetIsCorrupt(t *testing.T) {
	for _, at := range []int{7, 12, 15} {
		batches := history(t, "11111")
		r := unsyncedReplica(t, batches)
		r.kill(func() {
			r.corruptBatch(batches[1], flipValue)
			r.corruptBatch(batches[3], func(b []byte) { b[at] ^= 2 })
		})
		r.resumeFrom(bytes.Join(batches[:2], nil))
		r.wantCut(6, wire.CutBlocked)
		if r.resumeFrom(bytes.Join(batches[:4], nil)); !bytes.Equal(r.bytes(), bytes.Join(batches, nil)) {
			t.Errorf("byte %d: the log differs, and ends at %d", at, r.l.EndOffset())
		}
	}
}

func TestCompactionWaitsWhileALogCanResume(t *testing.T) {
	x := newTable(t, 2)
	for i := range 8 {
		x.put(0, "key", fmt.Sprint(i))
	}
	r, peer := x.replicas[0], x.replicas[1].bytes()
	size := len(peer) / 8
	r.kill(func() { r.corruptBatch(peer[4*size:5*size], flipValue) })
	r.l.SetHighWatermark(4)
	roll(t, r.l) // as a repair does
	r.compact(1)
	r.l.expiryDue.Store(true)
	r.compact(1)
	r.resumeFrom(peer[:5*size])
	r.wantCut(8, wire.CutNone)
	if r.compact(1); len(r.bytes()) >= len(peer) {
		t.Error("the log is not compacted after it has resumed")
	}
}

func TestALeaderCompactsALogThatRecoveryHasTruncated(t *testing.T) {
	x := newTable(t, 1)
	for i := range 8 {
		x.put(0, "key", fmt.Sprint(i))
	}
	r := x.replicas[0]
	all := r.bytes()
	size := len(all) / 8
	r.kill(func() { r.corruptBatch(all[4*size:5*size], flipValue) })
	must(t, r.l.AssignEpoch(0))
	r.l.SetHighWatermark(4)
	roll(t, r.l)
	if r.compact(1); len(r.bytes()) != size {
		t.Errorf("the log has %d bytes", len(r.bytes()))
	}
}

func TestATornLastBatchIsNothingToResume(t *testing.T) {
	r := unsyncedReplica(t, history(t, "000"))
	r.kill(func() { patch(t, r.fs, segmentFile(0), func(b []byte) []byte { return b[:len(b)-5] }) })
	r.wantCut(4, wire.CutNone)
}

func TestResumeAfterASecondTruncationFurtherBack(t *testing.T) {
	batches := history(t, "0000")
	r := unsyncedReplica(t, batches)
	r.kill(func() { r.corruptBatch(batches[1], flipValue) })
	r.kill(func() { r.corruptBatch(batches[0], flipValue) })
	r.wantCut(0, wire.CutBlocked)
	r.resumeFrom(bytes.Join(batches[:2], nil))
	r.wantCut(8, wire.CutNone)
}

func TestResumeAfterASegmentThatIsDamagedToo(t *testing.T) {
	batches := history(t, "00000000")
	r := unsyncedReplica(t, batches)
	must(t, r.l.checkpoint())
	must(t, r.m.Checkpoint())
	r.kill(func() {
		r.corruptBatch(batches[1], func(b []byte) { b[8] ^= 1 })
		r.corruptBatch(batches[5], flipValue)
	})
	r.wantCut(10, wire.CutBlocked)
	r.resumeFrom(batches[5])
	r.wantCut(16, wire.CutNone)
}

func TestCutEndIsThatOfTheLastIntactBatch(t *testing.T) {
	large := history(t, "11111")
	for i := range large { // the first attempt finds a single batch
		large[i] = batch(t, record.BatchOptions{BaseOffset: int64(2 * i), LeaderEpoch: 1}, 2, 1, strings.Repeat(fmt.Sprint(i), cutEndBytes/3))
	}
	small, lower := history(t, "000112222223"), func(b []byte) { record.Batch(b).SetBaseOffset(1) }
	for name, tc := range map[string]struct {
		batches [][]byte
		changes map[int]func([]byte)
		epoch   int32
		offset  int64
	}{
		"in a later segment":    {small, nil, 3, 24},
		"after another hole":    {small[:5], map[int]func([]byte){3: func(b []byte) { clear(b) }}, 1, 10},
		"before a corrupt one":  {small, map[int]func([]byte){11: flipValue}, 2, 22},
		"of large batches":      {large, nil, 1, 10},
		"before a lower offset": {large, map[int]func([]byte){4: lower}, 1, 8},
		"the only one":          {small[:2], nil, 0, 4},
	} {
		r := unsyncedReplica(t, tc.batches)
		r.kill(func() {
			r.corruptBatch(tc.batches[0], flipValue)
			for i, change := range tc.changes {
				r.corruptBatch(tc.batches[i], change)
			}
		})
		if end, err := r.l.CutEnd(currentEpoch); err != nil || end.Epoch != tc.epoch || end.Offset != tc.offset {
			t.Errorf("%s: %+v, %v; want offset %d in epoch %d", name, end, err, tc.offset, tc.epoch)
		}
	}
}

// The peer is the former leader, whose last batches were never committed.
func TestResumeTakesFromADivergedPeerOnlyWhatItLacks(t *testing.T) {
	for _, epochs := range []string{"00011", "0001111111"} {
		batches := history(t, epochs)
		r := unsyncedReplica(t, batches)
		r.kill(func() { r.corruptBatch(batches[1], flipValue) })
		if r.resumeFrom(bytes.Join(history(t, "000000"), nil)); !bytes.Equal(r.bytes(), bytes.Join(batches, nil)) {
			t.Errorf("%s: the log has the epochs %v", epochs, r.batchEpochs())
		}
	}
}
