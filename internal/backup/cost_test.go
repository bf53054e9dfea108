package backup

import (
	"context"
	"iter"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/bucket"
)

const day = 24 * time.Hour

func soak() bool { return os.Getenv("BARNABAS_SOAK") != "" }

// packsPerRound returns how many requests a leader of that many partitions gets in a round.
func packsPerRound(partitions int) int {
	id := strings.Repeat("x", 26)
	state := copied(1e9, 2e9, time.Now())
	state.Copy.Writer = id[:runIDLength+4]
	state.Copy.LastCRC = 4e9
	var tasks []*task
	for range partitions {
		request := uploadRequest{
			Topic: id, TopicID: id, Backup: id + id, Time: time.Now(), Previous: time.Now(),
			Cut: &cutGoal{ID: id, Consumed: 2e9},
		}
		tasks = append(tasks, &task{request: request, state: &state})
	}
	return len(splitTasks(tasks))
}

// Three brokers write all their packs in each round, and the sweeps are real. To save time, only one
// snapshot an hour is written, and the other requests of a round are added as TestQuietPartitionsShareObjects
// in test/features/backup counts them.
//
//race:off repeats the sweeps that shorter tests run with the detector
func TestQuietPartitionsCostAFewDollarsAMonth(t *testing.T) {
	budgets, period := map[int]float64{1000: 5}, day
	if soak() { // long enough for the chunks of each partition to be merged
		budgets[10_000] = 10
		period = (minMerged + 1) * maxPackAge
	}
	for partitions, budget := range budgets {
		synctest.Test(t, func(t *testing.T) {
			m := newModel(t, partitions/10)
			packs := 3 * packsPerRound(partitions/3)
			m.pass(period, time.Hour, roundsPerSweep*packs)
			hours := int64(period / time.Hour)
			const readsPerRound, snapshotPages = 4, 3 * 7 // a week's snapshots are listed three times in a sweep
			m.meter.writes.Add(hours * (roundsPerSweep + snapshotPages))
			m.meter.reads.Add(hours * roundsPerSweep * int64(readsPerRound+packs))
			perMonth := float64(30*day) / float64(period)
			t.Logf("%d partitions: %.0f writes and listings, %.0f reads, $%.2f a month; %d objects with records", partitions,
				float64(m.meter.writes.Load())*perMonth, float64(m.meter.reads.Load())*perMonth, m.meter.dollars()*perMonth,
				len(m.keys(topicsPrefix))+len(m.keys(packsPrefix)))
			if m.meter.dollars()*perMonth >= budget {
				t.Errorf("that is more than $%.0f", budget)
			}
		})
	}
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // which empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// One topic keeps everything, and one its last 28 records.
//
//race:off repeats the sweeps that shorter tests run with the detector
func TestAYearLeavesMemoryAndObjectsFlat(t *testing.T) {
	period := day
	if soak() {
		period = maxPackAge
	}
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 2)
		after := func(days int) (heap int64, objects int) {
			for range days {
				m.pass(day, period, 2)
				for i := range m.last.Topics[modelID(1)].Partitions {
					c := &m.last.Topics[modelID(1)].Partitions[i].Copy
					c.Start = max(c.End-28, 0)
				}
			}
			heap = liveHeap()
			for _, key := range m.objects.Keys() {
				heap -= int64(cap(m.objects.Peek(key))) // the store is in this process
			}
			return heap, len(m.objects.Keys())
		}
		earlyHeap, earlyObjects := after(45)
		heap, objects := after(320)
		t.Logf("from day 45 to day 365: %d KiB more memory, and %d objects for %d", (heap-earlyHeap)>>10, objects, earlyObjects)
		if heap > earlyHeap+1<<20 || objects > earlyObjects+20*minMerged {
			t.Errorf("growth from day 45 = %d bytes and %d objects, want at most 1 MiB and %d", heap-earlyHeap, objects-earlyObjects, 20*minMerged)
		}
		m.expectRestorable(modelID(0))
		m.expectRestorable(modelID(1))
	})
}

// crowded lists a chunk for each offset of a snapshot, as release 0.4.0 leaves them, without storing any.
type crowded struct {
	bucket.Store
	topic *topic
	peak  *int64 // of the live heap
}

func (c crowded) List(ctx context.Context, prefix string) iter.Seq2[bucket.Object, error] {
	if prefix != topicsPrefix {
		return c.Store.List(ctx, prefix)
	}
	return func(yield func(bucket.Object, error) bool) {
		for i, p := range c.topic.Partitions {
			for offset := range p.Copy.End {
				k := chunk{"t", int32(i), "run", offset, offset + 1, offset, 0, false}
				if !yield(bucket.Object{Key: k.key(), Size: 200}, nil) {
					return
				}
			}
		}
		*c.peak = liveHeap()
	}
}

//race:off measures memory, and other tests run the same sweep
func TestSweepHoldsNoWholeListing(t *testing.T) {
	partitions := 100
	if soak() {
		partitions = 1000
	}
	last := cutSnapshot(1)
	last.Topics["t"].Partitions = nil
	for range partitions {
		last.Topics["t"].Partitions = append(last.Topics["t"].Partitions, copied(0, 864, minute(1)))
	}
	a := newStore(t).add("b", last)
	var peak int64
	a.store.Store = crowded{a.store.Store, last.Topics["t"], &peak}
	before := liveHeap()
	r := a.sweep(t.Context(), last, time.Hour, false, newRereader(0, place{}, time.Now()))
	must(t, r.err)
	t.Logf("%d objects took %d KiB", 864*partitions, (peak-before)>>10)
	if len(r.incomplete) > 0 || peak == 0 || peak-before > 2<<20 {
		t.Errorf("%d partitions are incomplete, or that is too much", len(r.incomplete))
	}
}
