package backup

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/bucket/memory"
)

// lagging lists an object only a minute after it was written.
type lagging struct{ bucket.Store }

func (l lagging) List(ctx context.Context, prefix string) iter.Seq2[bucket.Object, error] {
	return func(yield func(bucket.Object, error) bool) {
		for object, err := range l.Store.List(ctx, prefix) {
			hidden := err == nil && time.Since(object.Modified) < time.Minute
			if !hidden && !yield(object, err) {
				return
			}
		}
	}
}

// sweepOnly leaves the sources of its merges in the store.
func (m *model) sweepOnly() sweepResult {
	return m.archive.sweep(m.t.Context(), m.last, m.retention, true, m.again)
}

//race:off repeats the sweeps that shorter tests run with the detector
func TestMergesHideNothingFromAListingThatLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 1)
		m.Store = lagging{m.Store}
		m.archive.store = &keyedStore{Store: lagging{m.archive.store}, key: m.archive.store.key}
		for range minMerged + 2 { // packs are merged and unpacked, and then chunks are merged
			m.round(2)
			<-time.After(maxPackAge)
			if r := m.sweepOnly(); r.err != nil || len(r.incomplete) > 0 {
				t.Fatalf("the sweep misses %v: %v", r.incomplete, r.err)
			}
			m.expectRestorable(modelID(0))
		}
		must(t, m.archive.deleteReplaced(t.Context()))
		if chunks := m.keys(topicsPrefix); len(chunks) > 10*3 {
			t.Errorf("10 partitions have %d objects", len(chunks))
		}
	})
}

func TestNothingIsMergedAgainWhileItsSourcesCannotBeDeleted(t *testing.T) {
	m := newModel(t, 1)
	m.round(2)
	must(t, m.sweepOnly().err)
	denied := errors.New("denied")
	m.objects.SetFaults(func(op memory.Op, _ string) memory.Fault {
		if op == memory.Delete {
			return memory.Fault{Err: denied}
		}
		return memory.Fault{}
	})
	if err := m.sweepOnly().err; !errors.Is(err, denied) || len(m.keys(packsPrefix)) != 3 {
		t.Errorf("sweep error = %v with packs %v, want %v with 3 packs", err, m.keys(packsPrefix), denied)
	}
	m.objects.SetFaults(nil)
	must(t, m.sweepOnly().err)
	if packs := m.keys(packsPrefix); len(packs) != 1 {
		t.Errorf("the sources stay: %v", packs)
	}
	m.expectRestorable(modelID(0))
}

func TestSourcesStayForTheGracePeriodAndWhileTheirResultIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 1)
		m.archive.grace = time.Minute
		m.round(2)
		sources := m.keys(packsPrefix)
		for range 2 { // as after a failure
			must(t, m.sweepOnly().err)
		}
		if packs := m.keys(packsPrefix); len(packs) != 3 {
			t.Fatalf("during the grace period: %v", packs)
		}
		must(t, m.archive.store.Delete(t.Context(), m.archive.replaced.lastResult)) // the store goes back in time
		<-time.After(time.Minute)
		must(t, m.archive.deleteReplaced(t.Context()))
		if packs := m.keys(packsPrefix); !slices.Equal(packs, sources) {
			t.Errorf("without the result: %v", packs)
		}
	})
}

func TestNextControllerFindsAllSourcesOfAnInterruptedMerge(t *testing.T) {
	chunks := []stored{{chunk: chunk{"t", 0, "run", 0, 10, 9, 0, false}, size: mergedBytes}}
	for i := range int64(10) {
		chunks = append(chunks, stored{chunk: chunk{"t", 0, "run", i, i + 1, i, 0, false}, size: mergedBytes / 10})
	}
	c := copied(0, 10, minute(1)).Copy
	if groups := planMerges(&c, chunks); len(groups) != 1 || !slices.Equal(groups[0], chunks) {
		t.Errorf("planned merges = %v, want one of all %d chunks", groups, len(chunks))
	}
}

func TestSweepsBackOffUpToTheirPeriod(t *testing.T) {
	s := newSweepSchedule(100*time.Second, 7*day)
	now := time.Now()
	failure := errors.New("failed")
	var pauses []float64
	for _, err := range slices.Concat(slices.Repeat([]error{failure}, 9), []error{nil, failure}) {
		s.noteEnd(now, err)
		pauses = append(pauses, s.due.Sub(now).Seconds())
	}
	if !slices.Equal(pauses, []float64{0, 100, 200, 400, 800, 1600, 3200, 3600, 3600, 3600, 0}) {
		t.Errorf("pauses of %v seconds", pauses)
	}
	if s.grace() != 5*time.Minute {
		t.Errorf("the grace period is %v", s.grace())
	}
}

//race:off repeats the sweeps that shorter tests run with the detector
func TestControllersThatChangeWithinEachGracePeriodDeleteTheSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const terms, grace = 30, 5 * time.Minute
		m := newModel(t, 1)
		m.archive.grace = grace
		for term := range terms {
			m.round(2)
			m.archive.replaced = replacedObjects{} // the controller changes
			must(t, m.sweepOnly().err)
			if packs := fmt.Sprint(m.keys(packsPrefix)); term < 5 && strings.Count(packs, "-false-") != 2*(term+1) {
				t.Fatalf("sources were deleted during the grace period: %v", packs)
			}
			m.expectRestorable(modelID(0))
			<-time.After(grace / 5)
		}
		// There is one merge for each grace period. The sources of the last are left, and the packs since.
		if packs, lists := m.keys(packsPrefix), m.keys(replacedPrefix); len(packs) != terms/5+2*5+2*4 || len(lists) != 1 {
			t.Errorf("%d packs and %d lists are left", len(packs), len(lists))
		}
	})
}

func TestCorruptListDeletesNothing(t *testing.T) {
	m := newModel(t, 1)
	m.round(2)
	must(t, m.sweepOnly().err)
	m.objects.Corrupt(m.keys(replacedPrefix)[0])
	m.archive.replaced = replacedObjects{}
	must(t, m.archive.deleteListed(t.Context()))
	if packs, lists := m.keys(packsPrefix), m.keys(replacedPrefix); len(packs) != 3 || len(lists) != 0 {
		t.Errorf("packs = %v, lists of replaced objects = %v; want 3 packs and no list", packs, lists)
	}
}
