//go:build linux

package main

import (
	"context"
	"fmt"
	"log"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// idle measures the mean node of a cluster that has a topic and no requests.
func idle(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	t, err := createTopic(ctx, s, securePartitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	time.Sleep(d) // past the work that a new topic causes
	got, err := s.measure(func() (int, error) {
		time.Sleep(d)
		return 1, nil
	})
	if err != nil {
		return nil, err
	}
	cores := got[cpuPerRecord] / 1e6 * got[rate]
	got[coreShare] = 100 * cores / clusterSize
	delete(got, cpuPerRecord)
	delete(got, rate)
	for _, p := range s.brokers {
		got[resident] += p.residentMB() / clusterSize
		got[peakResident] += p.peakResidentMB() / clusterSize
	}
	// Counting slows each call, so it has a period of its own.
	calls, err := countSystemCalls(ctx, s, d)
	if err != nil {
		log.Printf("system calls are not counted, which needs root and perf: %v", err)
		return got, nil
	}
	got[callRate] = calls / d.Seconds() / clusterSize
	return got, nil
}

// countSystemCalls counts those of all brokers for d.
func countSystemCalls(ctx context.Context, s *system, d time.Duration) (float64, error) {
	const tracepoint = "raw_syscalls:sys_enter"
	var pids []string
	for _, p := range s.brokers {
		pids = append(pids, strconv.Itoa(p.cmd.Process.Pid))
	}
	perf := exec.CommandContext(ctx, "perf", "stat", "-x", ";", "-e", tracepoint, "-p", strings.Join(pids, ","),
		"--", "sleep", fmt.Sprint(d.Seconds()))
	out, err := perf.CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if count, _, ok := strings.Cut(line, ";;"+tracepoint); ok {
			return strconv.ParseFloat(count, 64)
		}
	}
	return 0, fmt.Errorf("perf printed no count: %s", out)
}
