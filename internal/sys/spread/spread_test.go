package spread

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const segment = 64 << 20

func never() bool { return false }

// startAll has jobs of some uploads each wait for their starts, and returns those in order.
func startAll(ctx context.Context, jobs, uploads int, size int64, window time.Duration, urgent func() bool) []time.Duration {
	p := New()
	began := time.Now()
	var all []*Job
	for range jobs {
		all = append(all, p.Add(int64(uploads)*size, began.Add(window), urgent))
	}

	starts := make([]time.Duration, jobs*uploads)
	var running sync.WaitGroup
	for i, j := range all {
		running.Go(func() {
			defer j.Close()
			for n := range uploads {
				j.Wait(ctx, size)
				starts[i*uploads+n] = time.Since(began)
			}
		})
	}
	running.Wait()

	slices.Sort(starts)
	return starts
}

func TestJobsInPhaseStartEvenlyOverTheirWindow(t *testing.T) {
	for _, c := range []struct{ jobs, uploads int }{{1, 24}, {12, 2}, {24, 1}} {
		synctest.Test(t, func(t *testing.T) {
			for i, got := range startAll(t.Context(), c.jobs, c.uploads, segment, 24*time.Second, never) {
				if want := time.Duration(i) * time.Second; (got - want).Abs() > time.Millisecond {
					t.Errorf("%d jobs: start %d is after %v, want %v", c.jobs, i, got, want)
				}
			}
		})
	}
}

func TestASmallBacklogEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got := slices.Max(startAll(t.Context(), 100, 2, 4<<10, time.Minute, never)); got > 100*time.Millisecond {
			t.Errorf("last start of 800 KiB = %v, want at most 100ms", got)
		}
	})
}

func TestUrgencyAndCancellationEndEveryWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		urgent := func() bool { return time.Since(began) > time.Second }
		if got, want := slices.Max(startAll(t.Context(), 12, 2, segment, time.Hour, urgent)), time.Second+pollInterval; got > want {
			t.Errorf("last start of urgent jobs = %v, want at most %v", got, want)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := slices.Max(startAll(ctx, 12, 2, segment, time.Hour, never)); got != time.Second {
			t.Errorf("last return of canceled jobs = %v, want 1s", got)
		}
	})
}

func TestAJobDoesNotWaitBeyondItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New()
		began := time.Now()
		p.Add(100*segment, began.Add(time.Hour), never).Wait(t.Context(), 100*segment)

		p.Add(1, began.Add(time.Second), never).Wait(t.Context(), 1)
		if got := time.Since(began); got != time.Second {
			t.Errorf("start behind a large upload = %v, want 1s", got)
		}
	})
}

func TestASteadyStreamIsNotDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New()
		interval := 30 * time.Second // nothing precedes the first
		for i := range 20 {
			arrived := time.Now()
			j := p.Add(segment, arrived.Add(Window(interval)), never)
			j.Wait(t.Context(), segment)
			j.Close()
			if waited := time.Since(arrived); waited > 0 {
				t.Errorf("upload %d waited %v, want 0", i, waited)
			}

			interval = time.Second
			<-time.After(interval)
		}
	})
}
