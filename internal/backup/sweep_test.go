package backup

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// addChunk writes the chunk of topic t that a snapshot added, and returns it.
func addChunk(t *testing.T, a *archive, seq int64) chunk {
	k := chunkOf(partitionID{"t", 0}, 10*(seq-1), 10*seq, seq)
	must(t, k.write(t.Context(), a.store))
	return k.chunk
}

func TestSweepKeepsTheOnlyCompleteCutApartFromItsDeletedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		a := s.add("b", cutSnapshot(1), cutSnapshot(2))
		first := addChunk(t, a, 1)
		addChunk(t, a, 2)
		// Each later snapshot completes no cut, and its log has lost the records of the last one.
		sweepAfter := func(seq int64, change func(*snapshot)) (snapshots []int64, hasChunk bool) {
			<-time.After(time.Hour)
			last := pointingSnapshot(seq, 2, 2)
			last.Topics["t"].Partitions[0] = copied(10*seq, 10*seq, last.Time)
			change(last)
			must(t, a.write(t.Context(), last))
			must(t, a.sweep(t.Context(), last, time.Minute, true, newRereader(0, place{}, time.Now())).err)
			all, err := a.list(t.Context())
			must(t, err)
			for _, l := range all {
				snapshots = append(snapshots, l.seq)
			}
			return snapshots, slices.Contains(s.objects.Keys(), "b/"+first.key())
		}
		unchanged := func(*snapshot) {}
		deleted := func(s *snapshot) { s.Topics["t"].DeletedAt = minute(6) }
		sweepAfter(3, unchanged)
		sweepAfter(4, unchanged)
		expectText(t, fmt.Sprint(sweepAfter(5, unchanged)), "[2 4 5] true")
		sweepAfter(6, deleted)
		expectText(t, fmt.Sprint(sweepAfter(7, deleted)), "[2 6 7] true")
		expectText(t, s.outcome(RestoreRequest{}), "snapshot 2 up to 20")
		expectText(t, fmt.Sprint(sweepAfter(8, func(s *snapshot) { s.Topics = nil })), "[2 7 8] false")
		expectText(t, s.outcome(RestoreRequest{}), "snapshot 2 up to 0")
	})
}
