//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// runPerfTool runs the class of kafka-producer-perf-test or kafka-consumer-perf-test as the application,
// and returns the last line that it prints.
func runPerfTool(ctx context.Context, t *topic, class string, records int, properties []string, args ...string) (string, error) {
	s := t.system
	settings := filepath.Join(s.dir, "perf.properties")
	if err := os.WriteFile(settings, []byte(strings.Join(append(s.javaLogin(), properties...), "\n")), 0o600); err != nil {
		return "", err
	}
	command := java(installed("tools-4.4.0", "*"), "-Duser.language=en", "-Duser.country=US", "org.apache.kafka.tools."+class,
		"--bootstrap-server", strings.Join(s.addrs(), ","), "--command-config", settings,
		"--topic", t.name, "--num-records", strconv.Itoa(records))
	cmd := exec.CommandContext(ctx, command[0], append(command[1:], args...)...)
	var stderr bytes.Buffer
	cmd.Dir = s.dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %.2000s", class, err, stderr.Bytes())
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return lines[len(lines)-1], nil
}

// perfProducer is one run of kafka-producer-perf-test.
type perfProducer struct {
	records    int
	unmeasured int // the first records, with which the client warms up
	perSecond  int // -1 for no limit
	properties []string
}

var producerSummary = regexp.MustCompile(`^(\d+) (?:steady state )?records sent, ([\d.]+) records/sec.* (\d+) ms 50th.* (\d+) ms 99th`)

// run returns the tool's own rate and latencies, and the brokers' CPU time.
func (p perfProducer) run(ctx context.Context, t *topic) (sample, error) {
	// With --record-size, the client would spend its time on random bytes.
	payloads := filepath.Join(t.system.dir, "payloads")
	if err := os.WriteFile(payloads, bytes.Join(events(), []byte("\n")), 0o600); err != nil {
		return nil, err
	}
	var line string
	got, err := t.system.measure(func() (_ int, err error) {
		line, err = runPerfTool(ctx, t, "ProducerPerformance", p.records, p.properties, "--payload-file", payloads,
			"--throughput", strconv.Itoa(p.perSecond), "--warmup-records", strconv.Itoa(p.unmeasured))
		return p.records, err
	})
	if err != nil {
		return nil, err
	}
	// The tool exits with 0 after failed sends, but does not count them.
	summary := producerSummary.FindStringSubmatch(line)
	if summary == nil || summary[1] != strconv.Itoa(p.records-p.unmeasured) {
		return nil, fmt.Errorf("expected the summary of %d records: %s", p.records-p.unmeasured, line)
	}
	for i, m := range []metric{rate, p50, p99} {
		got[m] = must(strconv.ParseFloat(summary[2+i], 64))
	}
	return got, nil
}

// runPerfConsumer returns the rate of kafka-consumer-perf-test once it has joined its group, and the brokers' CPU time.
func runPerfConsumer(ctx context.Context, t *topic, records int) (sample, error) {
	var line string
	got, err := t.system.measure(func() (_ int, err error) {
		line, err = runPerfTool(ctx, t, "ConsumerPerformance", records, nil, "--group", newName(), "--timeout", "60000")
		return records, err
	})
	if err != nil {
		return nil, err
	}
	const countColumn, fetchRateColumn = 4, 9
	columns := strings.Split(line, ", ")
	if len(columns) <= fetchRateColumn || must(strconv.Atoi(columns[countColumn])) < records {
		return nil, fmt.Errorf("expected the summary of %d records: %s", records, line)
	}
	got[rate], err = strconv.ParseFloat(columns[fetchRateColumn], 64)
	return got, err
}
