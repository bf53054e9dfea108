//go:build linux

package main

import (
	"cmp"
	"context"
	"log"
	"slices"
	"time"
)

// The schedule of the secure run.
const (
	secureRunTime  = 18 * time.Minute
	kafkaRoundTime = 4 * time.Minute // of all its measured rounds
	shortestWarmUp = 6 * time.Minute
	longestWarmUp  = 9 * time.Minute
)

// warmKafka runs the workloads in turn. They share code, so warming one after the other would make
// the JIT compiler discard what it had specialized for the earlier ones.
func (r *runner) warmKafka(ctx context.Context, s *system, workloads []workload) {
	left := secureRunTime - kafkaRoundTime - time.Since(r.began)
	period := cmp.Or(r.warmUp, min(max(left, shortestWarmUp), longestWarmUp))
	queue := slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return w.warmUp == nil || !r.selects(w, s) })
	// Long rounds spend less of the period on creating topics.
	d := 20 * r.round
	s.warmUps = map[string][]sample{}
	failed := map[string]bool{}
	began := time.Now()
	for len(queue) > 0 && time.Since(began) < period {
		w := queue[0]
		queue = queue[1:]
		got, err := r.bounded(ctx, d+w.setup, func(ctx context.Context) (sample, error) { return w.warmUp(ctx, s, d) })
		if err != nil {
			log.Printf("warm-up: %s failed: %v", w.name, err)
			if !failed[w.name] { // the JVM may only have been too cold
				queue = append(queue, w)
			}
			failed[w.name] = true
			continue
		}
		log.Printf("warm-up: %s, %s µs of CPU each, %s cores for the compilers", w.name, number(got[cpuPerRecord]), number(got[jitCores]))
		s.warmUps[w.name] = append(s.warmUps[w.name], got)
		// A workload with a long setup mostly loads its own client, and two turns make its requests known.
		if w.setup == 0 || len(s.warmUps[w.name]) < 2 {
			queue = append(queue, w)
		}
	}
	s.warmedFor = time.Since(began)
}

// gainedSince reports whether the measured rounds took 5% less CPU than the best round of a warm-up.
func (c *cell) gainedSince(warmUp []sample) bool {
	return len(warmUp) > 0 && c.median(cpuPerRecord) < 0.95*sorted(warmUp, cpuPerRecord)[0]
}
