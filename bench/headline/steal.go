//go:build linux

package main

import (
	"context"
	"log"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// stealPercent is the part of the machine's CPU time that its hypervisor gave to others during a round.
const stealPercent metric = "steal_percent"

const (
	maxStealPercent = 8
	maxAttempts     = 3
)

// measureRound runs a round. The systems of the secure run take no turns, so a busy host would slow
// only one of them. There a disturbed round is repeated, and the least disturbed counts, whatever its result.
func (r *runner) measureRound(ctx context.Context, w workload, s *system, d time.Duration) (sample, error) {
	attempts := 1
	if r.secure && !r.smoke {
		attempts = maxAttempts
	}
	var best sample
	for range attempts {
		if best != nil {
			log.Printf("repeating a round of %s: the hypervisor took %.0f%% of the CPU time", w.name, best[stealPercent])
		}
		got, err := r.bounded(ctx, d+w.setup, func(ctx context.Context) (sample, error) {
			return withSteal(func() (sample, error) { return w.round(ctx, s, d) })
		})
		if err != nil {
			return nil, err
		}
		if best == nil || got[stealPercent] < best[stealPercent] {
			best = got
		}
		if best[stealPercent] <= maxStealPercent {
			break
		}
	}
	return best, nil
}

func withSteal(measure func() (sample, error)) (sample, error) {
	began := time.Now()
	before := stolenSeconds()
	got, err := measure()
	if got != nil {
		available := time.Since(began).Seconds() * float64(runtime.NumCPU())
		got[stealPercent] = 100 * (stolenSeconds() - before) / available
	}
	return got, err
}

func stolenSeconds() float64 {
	const column, ticksPerSecond = 7, 100
	ticks, _ := strconv.ParseFloat(strings.Fields(field("/proc/stat", "cpu "))[column], 64)
	return ticks / ticksPerSecond
}
