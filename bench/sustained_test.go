//go:build bench

package bench

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// sample has the figures of one slice, by their units.
type sample map[string]float64

const (
	rateFigure   = "records/s"
	cpuFigure    = "CPU µs/record"
	bytesFigure  = "bytes/record"
	writesFigure = "writes/1000 records"
	p50Figure    = "p50 ms"
	p99Figure    = "p99 ms"
)

func sliceLength(t testing.TB) time.Duration {
	return time.Duration(positiveSetting(t, "BARNABAS_BENCH_SLICE", 20)) * time.Second
}

// briefSlice is the length of a slice that is not measured.
func briefSlice(t testing.TB) time.Duration { return min(sliceLength(t), 5*time.Second) }

// TestSustained compares two systems in alternating slices of each row.
func TestSustained(t *testing.T) {
	names := strings.Fields(cmp.Or(os.Getenv("BARNABAS_BENCH_SYSTEMS"), "kafka "+real.Binary(t)))
	if len(names) != 2 {
		t.Fatalf("SYSTEMS = %q, want a baseline and a second system", names)
	}
	selected, err := regexp.Compile(os.Getenv("BARNABAS_BENCH_ROWS"))
	if err != nil {
		t.Fatalf("ROWS is no regular expression: %v", err)
	}
	rows := slices.DeleteFunc(slices.Clone(sustainedRows), func(row sustainedRow) bool { return !selected.MatchString(row.name) })
	if len(rows) == 0 {
		t.Fatalf("ROWS = %q matches no row; bench/README.md lists them", selected)
	}
	requireReno(t)

	disk := deviceOf(t, t.TempDir())
	limited := slices.ContainsFunc(rows, func(row sustainedRow) bool { return row.limits != diskLimits{} })
	var clusters []*secureCluster
	for i, name := range names {
		fmt.Printf("%c is %s\n", 'A'+i, name)
		c := startSecureCluster(t, parseProgram(t, name), disk, limited)
		if c.isKafka() {
			t.Run("warm-up", func(t *testing.T) {
				fullSpeed{}.prepare(t, []*secureCluster{c})[0](time.Duration(positiveSetting(t, "BARNABAS_BENCH_WARM_UP", 300)) * time.Second)
			})
		}
		clusters = append(clusters, c)
	}

	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) { printPairs(row.name, row.measure(t, clusters)) })
	}
}

// measure returns the samples of a row, by system and pair.
func (row sustainedRow) measure(t testing.TB, clusters []*secureCluster) [][]sample {
	var turns []slice
	if row.limits != (diskLimits{}) {
		// Kafka leaves its writes to the kernel's threads, which cgroup v1 does not limit.
		if clusters[0].isKafka() {
			turns = append(turns, diskFloor(t, clusters[0].disk, row.limits))
			clusters = clusters[1:]
		}
		for _, c := range clusters {
			c.limit.set(row.limits)
			defer c.limit.set(diskLimits{})
		}
	}

	for i, turn := range row.prepare(t, clusters) {
		turn(briefSlice(t)) // warms the clients
		turns = append(turns, clusters[i].profiled(t, fmt.Sprintf("%s-%c", row.name, 'A'+len(turns)), turn))
	}

	pairs := positiveSetting(t, "BARNABAS_BENCH_PAIRS", 4)
	samples := make([][]sample, len(turns))
	order := []int{0, 1}
	for range pairs {
		for _, i := range order {
			samples[i] = append(samples[i], turns[i](sliceLength(t)))
		}
		slices.Reverse(order) // so that a drift of the machine's speed favors no system
	}
	return samples
}

// profiled returns a slice that also saves a CPU profile of each Barnabas node, if profiles are wanted.
func (c *secureCluster) profiled(t testing.TB, name string, run slice) slice {
	if profileDir() == "" || c.isKafka() {
		return run
	}

	pair := 0
	return func(d time.Duration) sample {
		pair++
		var taking sync.WaitGroup
		defer taking.Wait()
		for _, n := range c.Nodes {
			taking.Go(func() {
				url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", n.HTTP, d.Seconds())
				if err := saveResponse(url, filepath.Join(profileDir(), fmt.Sprintf("%s-node%d-pair%d.pprof", name, n.ID, pair))); err != nil {
					t.Errorf("no profile of node %d: %v", n.ID, err)
				}
			})
		}
		return run(d)
	}
}

func printPairs(row string, samples [][]sample) {
	for _, figure := range []string{rateFigure, cpuFigure, bytesFigure, writesFigure, p50Figure, p99Figure} {
		var a, b, ratios series
		for pair := range samples[1] {
			a = append(a, samples[0][pair][figure])
			b = append(b, samples[1][pair][figure])
			ratios = append(ratios, b[pair]/a[pair])
		}
		if b[0] != 0 {
			fmt.Printf("%-17s %-20s B/A %-22s A %-36s B %s\n", row, figure, ratios, a, b)
		}
	}
}
