//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"time"
)

// suite is a list of workloads that share running systems.
type suite struct {
	onDemand  bool // the workloads start the systems themselves
	systems   func(*runner) []*system
	workloads []workload
}

// round applies a load for about d, and measures it.
type round func(ctx context.Context, s *system, d time.Duration) (sample, error)

type workload struct {
	name, title string
	round       round
	only        func(*system) bool // nil selects all systems
	length      int                // of a round, in multiples of -round; default 1
	rounds      int                // if set, at most that many rounds, and no warm-up
}

// runner is modified by the main goroutine only.
type runner struct {
	options
	dir     string
	port    int // the last one assigned
	began   time.Time
	saved   results
	running []*system
}

func (r *runner) run(ctx context.Context, suites ...suite) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.limit)
	defer cancel()
	if r.dir, err = os.MkdirTemp("", "barnabas-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.dir)
	defer r.stopSystems()
	r.began, r.port = time.Now(), 20000
	r.saved.Environment = environment(r.options, r.dir)
	var names []string
	for _, s := range suites {
		for _, w := range s.workloads {
			names = append(names, w.name)
		}
		if err := r.runSuite(ctx, s); err != nil {
			return err
		}
	}
	if len(r.saved.Cells) == 0 {
		systems := append(slices.Clone(peers), floor, previous)
		return fmt.Errorf("nothing matches -run and -systems; the workloads are %v, and the systems %q",
			slices.Compact(slices.Sorted(slices.Values(names))), systems)
	}
	return nil
}

func (r *runner) stopSystems() {
	for _, s := range r.running {
		s.stop()
	}
	r.running = nil
}

func (r *runner) runSuite(ctx context.Context, suite suite) error {
	defer r.stopSystems()

	workloads := slices.DeleteFunc(slices.Clone(suite.workloads), func(w workload) bool { return !r.workloads.MatchString(w.name) })
	if len(workloads) == 0 {
		return nil
	}
	for _, s := range suite.systems(r) {
		needed := slices.ContainsFunc(workloads, func(w workload) bool { return r.selects(w, s) })
		if !needed {
			continue
		}
		r.running = append(r.running, s)
		if !suite.onDemand {
			_, s.failed = r.bounded(ctx, r.round, func(ctx context.Context) (sample, error) { return nil, s.start(ctx) })
		}
	}
	for _, w := range workloads {
		r.compare(ctx, w, slices.DeleteFunc(slices.Clone(r.running), func(s *system) bool { return !r.selects(w, s) }))
		r.saved.Seconds = int(time.Since(r.began).Seconds())
		if err := r.saved.save(r.results); err != nil {
			return err
		}
	}
	return nil
}

// selects reports whether a workload runs on a system.
func (r *runner) selects(w workload, s *system) bool {
	skipped := r.skip.MatchString(w.name + "/" + s.name)
	return r.systems.MatchString(s.name) && !skipped && (w.only == nil || w.only(s))
}

// compare warms the systems, and then measures them in interleaved rounds. A system
// that fails takes no further part in this workload.
func (r *runner) compare(ctx context.Context, w workload, systems []*system) {
	if len(systems) == 0 {
		return
	}
	d := r.round * time.Duration(max(w.length, 1))
	cells := make([]*cell, len(systems))
	for i, s := range systems {
		cells[i] = &cell{Workload: w.name, System: s.name, Build: build(r.binary)}
		if s.failed != nil {
			cells[i].Error = s.failed.Error()
		}
	}
	step := func(i int, d time.Duration) sample {
		if cells[i].Error != "" {
			return nil
		}
		s := systems[i]
		got, err := r.bounded(ctx, d, func(ctx context.Context) (sample, error) { return w.round(ctx, s, d) })
		if errors.Is(err, context.DeadlineExceeded) {
			if s.timeouts++; s.timeouts == 2 { // a hung system must not use up the run
				s.failed = errors.New("two earlier workloads timed out")
			}
		}
		if err != nil {
			cells[i].Error = err.Error()
			return nil
		}
		return got
	}

	rounds := r.rounds
	if w.rounds > 0 {
		rounds = min(rounds, w.rounds)
	} else if !r.smoke {
		for i, s := range systems {
			step(i, d)
			for n := 0; s.jvm && n < r.warmUp; n++ {
				step(i, 2*d)
			}
		}
	}
	for n := range rounds {
		for turn := range cells {
			i := (n + turn) % len(cells)
			if got := step(i, d); got != nil {
				cells[i].Rounds = append(cells[i].Rounds, got)
			}
		}
	}

	r.saved.Cells = append(r.saved.Cells, cells...)
	log.Print(w.name)
	for _, c := range cells {
		fmt.Printf("  %-24s%s", c.System, c.Error)
		if c.Error == "" {
			for _, m := range slices.Sorted(maps.Keys(c.Rounds[0])) {
				fmt.Printf("  %s %s", m, c.format(m))
			}
		}
		fmt.Println()
	}
}

// bounded runs a step with a timeout. Not every client honors its context; such a
// step is abandoned, and ends when the suite kills its systems.
func (r *runner) bounded(ctx context.Context, d time.Duration, step func(context.Context) (sample, error)) (sample, error) {
	timeout := 90*time.Second + 10*r.round + 2*d
	if r.smoke { // may share the machine
		timeout = 5 * time.Minute
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var got sample
	done := make(chan error, 1)
	go func() {
		defer func() { // as on a response without the expected entry; the other workloads still run
			if cause := recover(); cause != nil {
				done <- fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
			}
		}()
		var err error
		got, err = step(ctx)
		done <- err
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case err := <-done:
		for m, v := range got {
			if err == nil && (math.IsNaN(v) || math.IsInf(v, 0)) {
				err = fmt.Errorf("%s is %v", m, v)
			}
			got[m] = math.Round(v*1e4) / 1e4
		}
		return got, err
	}
}

// await retries until attempt succeeds.
func await(ctx context.Context, attempt func() error) error {
	for began := time.Now(); ; {
		err := attempt()
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(time.Millisecond + time.Since(began)/50)
	}
}

// repeat calls f at least once and until d has passed, and sums its results.
func repeat(d time.Duration, f func() (int, error)) (total int, err error) {
	for began := time.Now(); ; {
		n, err := f()
		total += n
		if err != nil || time.Since(began) >= d {
			return total, err
		}
	}
}
