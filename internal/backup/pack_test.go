package backup

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/bucket/memory"
	"barnabas/test/support/testseed"
)

func TestJoinDropsRepeatedBatchesAndStopsAtAGap(t *testing.T) {
	id := partitionID{"t", 0}
	otherRun := chunkOf(id, 9, 10, 9)
	otherRun.run = "zzz"
	got := join([]loaded{
		chunkOf(id, 0, 2, 1), chunkOf(id, 2, 4, 3), chunkOf(id, 2, 6, 2), chunkOf(id, 4, 5, 4), chunkOf(id, 7, 9, 5), otherRun,
	})
	want := []loaded{chunkOf(id, 0, 6, 4), chunkOf(id, 7, 9, 5), otherRun}
	if !slices.EqualFunc(got, want, func(a, b loaded) bool { return a.chunk == b.chunk && bytes.Equal(a.data, b.data) }) {
		t.Errorf("joined chunks = %v, want %v", got, want)
	}
}

func TestWhichChunksAreMerged(t *testing.T) {
	plan := func(start, size int64, first func(i int64) int64) (sizes []int) {
		var chunks []stored
		for i := range int64(20) {
			chunks = append(chunks, stored{chunk: chunk{"t", 0, "run", first(i), first(i) + 1, i, 0, false}, size: size})
		}
		c := copied(start, 100, minute(1)).Copy
		for _, group := range planMerges(&c, chunks) {
			sizes = append(sizes, len(group))
		}
		return sizes
	}
	neighbors := func(i int64) int64 { return i }
	for name, c := range map[string]struct{ got, want []int }{
		"small ones":          {plan(0, 100, neighbors), []int{20}},
		"up to a size":        {plan(0, mergedBytes/9, neighbors), []int{9, 9}},
		"large ones":          {plan(0, mergedBytes/7, neighbors), nil},
		"removed records":     {plan(5, 100, neighbors), []int{15}},
		"a gap":               {plan(0, 100, func(i int64) int64 { return i + i/15 }), []int{15}},
		"copies of one chunk": {plan(0, 100, func(int64) int64 { return 0 }), nil},
	} {
		if !slices.Equal(c.got, c.want) {
			t.Errorf("%s: groups of %v, want %v", name, c.got, c.want)
		}
	}
}

func TestRestoreFollowsChunksThatMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 2)
		for range 5 {
			m.round(3)
		}
		step := m.restoring(modelID(1))
		step()
		m.sweep()
		if packs := m.keys(packsPrefix); len(packs) != 1 || len(m.keys(topicsPrefix)) > 0 {
			t.Fatalf("the packs were not merged into one: %v", m.objects.Keys())
		}
		if !step() {
			t.Error("the merged pack has more than one chunk of the partition")
		}
		m.round(1)
		step = m.restoring(modelID(0))
		step()
		m.pass(minMerged*maxPackAge+maxPackAge, maxPackAge, 2)
		m.pass(minMerged*maxPackAge, maxPackAge, 2)
		if chunks := m.keys(topicsPrefix); len(chunks) >= 20*minMerged/2 {
			t.Errorf("20 partitions have %d objects", len(chunks))
		}
		if !step() {
			t.Error("the restore has not reached the end of its snapshot")
		}
	})
}

func TestChunkThatMovesDuringAListingIsNotMissing(t *testing.T) {
	m := newModel(t, 1)
	m.round(1)
	packed := m.keys(packsPrefix)[0]
	data := m.objects.Peek(packed)
	must(t, m.objects.Delete(t.Context(), packed))
	listings := 0
	m.objects.SetFaults(func(op memory.Op, key string) memory.Fault {
		if op == memory.List && strings.HasSuffix(key, packsPrefix) {
			if listings++; listings == 3 {
				_, _ = bucket.Write(t.Context(), m.objects, packed, data, bucket.Condition{})
			}
		}
		return memory.Fault{}
	})
	m.expectRestorable(modelID(0))
}

func TestDamagedPackCostsOnlyItsChunks(t *testing.T) {
	for name, c := range map[string]struct {
		damage func([]byte) []byte
		lost   int // partitions
	}{
		"a chunk":    {func(data []byte) []byte { return append(data[:len(data)-1], ^data[len(data)-1]) }, 1},
		"a cut tail": {func(data []byte) []byte { return data[:len(data)-5] }, 1},
		"the index":  {func(data []byte) []byte { return append([]byte("x"), data[1:]...) }, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newModel(t, 1)
			m.round(1)
			m.round(1)
			m.round(1)
			bad := m.keys(packsPrefix)[1]
			_, err := bucket.Write(t.Context(), m.objects, bad, c.damage(slices.Clone(m.objects.Peek(bad))), bucket.Condition{})
			must(t, err)
			report := fmt.Sprint(m.verify().Bad)
			expectText(t, report, strings.TrimPrefix(bad, "b/")+" is corrupt")
			if n := strings.Count(report, "offsets"); n != c.lost || n != strings.Count(report, "offsets 1 to 1") {
				t.Errorf(`%s: bad objects = %s, want %d lost ranges, each "offsets 1 to 1"`, name, report, c.lost)
			}
			if again := m.sweep().incomplete; len(again) != c.lost {
				t.Errorf("%s: %d partitions are copied again, want %d", name, len(again), c.lost)
			}
			if report := fmt.Sprint(m.verify().Bad); strings.Count(report, "offsets 1 to 1") != c.lost {
				t.Errorf(`%s: bad objects after a sweep = %s, want "offsets 1 to 1" %d times`, name, report, c.lost)
			}
			<-time.After(m.retention)
			m.round(1)
			m.sweep()
			if slices.Contains(m.keys(packsPrefix), bad) {
				t.Errorf("%s: the pack has outlived its snapshot", name)
			}
		})
	}
}

func TestDeletedTopicLeavesTheStoreWithTheSweepAfterTheRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 2)
		m.retention = 24 * time.Hour
		m.pass(3*time.Hour, time.Hour, 2)
		m.last.Topics[modelID(0)].DeletedAt = time.Now()
		m.pass(m.retention, time.Hour, 2)
		m.expectRestorable(modelID(0))
		m.pass(time.Hour, time.Hour, 2)
		for _, key := range slices.Concat(m.keys(packsPrefix), m.keys(topicsPrefix)) {
			if bytes.Contains(m.objects.Peek(key), []byte(modelID(0))) {
				t.Fatalf("%s still has the topic", key)
			}
		}
		m.expectRestorable(modelID(1))
	})
}

// A former controller's sweep can overlap that of the next.
func TestSweepsThatFailAndOverlapLoseNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 1)
		m.retention = 4 * time.Hour
		var mu sync.Mutex
		failure := errors.New("injected")
		faults := [60]memory.Fault{{Err: failure}, {Err: failure, Applied: true}, {Err: failure, Late: time.Hour}, {Repeat: true}}
		for range 60 {
			<-time.After(time.Hour)
			m.round(2)
			m.objects.SetFaults(func(memory.Op, string) memory.Fault {
				mu.Lock()
				defer mu.Unlock()
				f := faults[rng.IntN(len(faults))]
				f.Delay = time.Duration(rng.IntN(1000)) * time.Millisecond
				return f
			})
			var sweeps sync.WaitGroup
			for range 2 {
				sweeps.Go(func() {
					a := &archive{store: m.archive.store, aead: m.archive.aead}
					a.sweep(t.Context(), m.last, m.retention, true, newRereader(0, place{}, time.Now()))
					_ = a.deleteReplaced(t.Context())
				})
			}
			sweeps.Wait()
			m.objects.SetFaults(nil)
		}
		m.pass(3*time.Hour, time.Hour, 2)
		m.expectRestorable(modelID(0))
		if v := m.verify(); len(v.Bad) > 0 || v.Error != "" {
			t.Errorf("verification = %+v, want no bad objects and no error", v)
		}
	})
}

func TestIndexesOfManyPacksAreReadAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rounds, latency = 100, 30 * time.Millisecond
		m := newModel(t, 1)
		for range rounds {
			m.round(10)
		}
		m.objects.SetFaults(func(memory.Op, string) memory.Fault { return memory.Fault{Delay: latency} })
		began := time.Now()
		chunks, err := m.archive.chunks.inPacks(t.Context(), partitionID{modelID(0), 0}, false)
		must(t, err)
		if took := time.Since(began); len(chunks) != rounds || took > 2*time.Second {
			t.Errorf("found %d chunks in %v", len(chunks), took)
		}
	})
}
