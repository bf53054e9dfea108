//go:build linux

package main

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// steadyLoad sends a record at each interval for the duration d, and times each from its
// send to its acknowledgement.
func steadyLoad(ctx context.Context, s *system, c *kgo.Client, interval, d time.Duration, next func(i int) *kgo.Record) (sample, error) {
	var took []*float64
	busy, total := machineCPU()
	got, err := s.measure(func() (int, error) {
		ctx, fail := context.WithCancelCause(ctx)
		defer fail(nil)
		began := time.Now()
		for at := time.Duration(0); ctx.Err() == nil && (at == 0 || at < d); at += interval {
			time.Sleep(time.Until(began.Add(at)))
			ms, sent := new(float64), time.Now()
			c.Produce(ctx, next(len(took)), func(_ *kgo.Record, err error) {
				if *ms = milliseconds(time.Since(sent)); err != nil {
					fail(err)
				}
			})
			took = append(took, ms)
		}
		return len(took), errors.Join(c.Flush(ctx), context.Cause(ctx))
	})
	if err != nil {
		return nil, err
	}

	busyAfter, totalAfter := machineCPU()
	got[machinePerRecord] = (busyAfter - busy) * 1e6 / float64(len(took))
	got[idleShare] = 100 - 100*(busyAfter-busy)/math.Max(totalAfter-total, 0.01)

	all := make([]float64, len(took))
	for i, ms := range took {
		all[i] = *ms
	}
	got.setLatencies(all)
	return got, nil
}

// machineCPU returns the CPU seconds that the machine was busy, kernel threads included,
// and those that it had.
func machineCPU() (busy, total float64) {
	const idle, ioWait, steal, ticksPerSecond = 3, 4, 7, 100
	for i, text := range strings.Fields(field("/proc/stat", "cpu ")) {
		ticks, _ := strconv.ParseFloat(text, 64)
		if i < steal {
			total += ticks / ticksPerSecond
		}
		if i < steal && i != idle && i != ioWait {
			busy += ticks / ticksPerSecond
		}
	}
	return busy, total
}
