//go:build bench

package bench

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// runLimit ends further pairs, so that a run with its start and its last pair takes under an hour.
const runLimit = 57 * time.Minute

func sliceLength(t testing.TB) time.Duration {
	return time.Duration(positiveSetting(t, "BARNABAS_BENCH_SLICE", 20)) * time.Second
}

// briefSlice is the length of a slice that only warms the clients.
func briefSlice(t testing.TB) time.Duration { return min(sliceLength(t), 5*time.Second) }

// sustainedRun compares two programs. The test's goroutine owns it.
type sustainedRun struct {
	programs []program        // the baseline, and then Barnabas
	clusters []*secureCluster // of the programs; nil where no row needs one
	disk     blockDevice
	deadline time.Time
}

// TestSustained compares two systems in alternating slices of each row.
func TestSustained(t *testing.T) {
	requireReno(t)
	run := &sustainedRun{programs: comparedPrograms(t), disk: deviceOf(t, t.TempDir()), deadline: time.Now().Add(runLimit)}

	// Only the method that the pages describe may change them.
	isSet := func(name string) bool { return os.Getenv("BARNABAS_BENCH_"+name) != "" }
	publishes := !slices.ContainsFunc([]string{"SYSTEMS", "SLICE", "PAIRS", "WARM_UP", "RATE", "PROFILE", "SAMPLES"}, isSet)
	file := cmp.Or(os.Getenv("BARNABAS_BENCH_SAMPLES"), filepath.Join(t.TempDir(), "samples.json"))
	if publishes {
		file = filepath.Join("..", publishedSamples)
	}
	results, err := readResults(file)
	fixture.Check(t, err)

	// A row that ROWS names is replaced. Otherwise the run continues the saved pairs of the same binary.
	build, checksum := buildOf(t, run.programs[1].binary)
	measured := map[string][][]sample{}
	rows := selectRows(t, sustainedRows, func(row sustainedRow) (string, bool) { return row.name, row.optional })
	rows = slices.DeleteFunc(rows, func(row sustainedRow) bool {
		saved := results.row(row.name)
		if isSet("ROWS") || saved == nil || saved.Checksum != checksum || saved.Baseline != run.baselineOf(row) {
			return false
		}
		measured[row.name] = saved.Pairs
		return saved.finished()
	})

	run.startClusters(t, rows)
	for i, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			result := &rowResult{
				Name: row.name, Title: row.title, Baseline: run.baselineOf(row), Paced: row.paced,
				Build: build, Checksum: checksum, Date: time.Now().Format(time.DateOnly), Pairs: measured[row.name],
			}
			run.measure(t, row, result, run.deadline.Add(-run.leastTime(t, rows[i+1:], measured)))
			printPairs(result)

			results.Machine = describeMachine(t, run.disk)
			results.put(result)
			fixture.Check(t, results.save(file))
		})
	}

	if publishes {
		publishIfComplete(t, results)
	}
}

func comparedPrograms(t testing.TB) (programs []program) {
	names := strings.Fields(os.Getenv("BARNABAS_BENCH_SYSTEMS"))
	if len(names) == 0 {
		names = []string{"kafka", real.Binary(t)}
	}
	for i, name := range names {
		fmt.Printf("%c is %s\n", 'A'+i, name)
		programs = append(programs, parseProgram(t, name))
	}
	if len(programs) != 2 || programs[1].isKafka() {
		t.Fatalf("SYSTEMS = %q, want a baseline and then a binary of Barnabas", names)
	}
	return programs
}

// baselineOf names what a row compares Barnabas with.
func (r *sustainedRun) baselineOf(row sustainedRow) string {
	switch {
	case !r.programs[0].isKafka():
		return r.programs[0].name
	case row.limits != diskLimits{}: // Kafka leaves its writes to the kernel's threads, which cgroup v1 does not limit
		return besideFloor
	case row.mkfs != nil: // a new Kafka would have to warm up again
		return besideNoJournal
	}
	return besideKafka
}

// sliceOf halves the slices of a row with a substitute for Kafka, because only Kafka's writeback needs long ones.
func (r *sustainedRun) sliceOf(t testing.TB, row sustainedRow) time.Duration {
	if r.programs[0].isKafka() && r.baselineOf(row) != besideKafka {
		return max(sliceLength(t)/2, time.Second)
	}
	return sliceLength(t)
}

// leastTime estimates what the rows need for the fewest pairs, beyond those that are measured.
func (r *sustainedRun) leastTime(t testing.TB, rows []sustainedRow, measured map[string][][]sample) (total time.Duration) {
	const setUp, afterSlice = 30 * time.Second, 2 * time.Second
	for _, row := range rows {
		pairs := max(minPairs-len(measured[row.name]), 1)
		total += setUp + time.Duration(2*pairs)*(r.sliceOf(t, row)+afterSlice)
	}
	return total
}

func (r *sustainedRun) startClusters(t *testing.T, rows []sustainedRow) {
	limited := slices.ContainsFunc(rows, func(row sustainedRow) bool { return row.limits != diskLimits{} })
	r.clusters = make([]*secureCluster, len(r.programs))
	for i, p := range r.programs {
		uses := func(row sustainedRow) bool {
			return row.mkfs == nil && (!p.isKafka() || r.baselineOf(row) == besideKafka)
		}
		if !slices.ContainsFunc(rows, uses) {
			continue
		}

		r.clusters[i] = startSecureCluster(t, p, r.disk, limited)
		if p.isKafka() {
			warmUp(t, r.clusters[i])
		}
	}
}

// warmUp gives a JVM the workloads that between them run the code of all rows.
func warmUp(t *testing.T, c *secureCluster) {
	loads := []workload{withZstd, atTheEnd, oneProducer}
	each := time.Duration(positiveSetting(t, "BARNABAS_BENCH_WARM_UP", 300)) * time.Second / time.Duration(len(loads))
	for _, load := range loads {
		if !t.Run("warm-up", func(t *testing.T) { load(t, c)(each) }) {
			t.FailNow()
		}
	}
}

// measure adds pairs to a row's result. Those beyond the fewest end at the deadline.
func (r *sustainedRun) measure(t testing.TB, row sustainedRow, result *rowResult, deadline time.Time) {
	length := r.sliceOf(t, row)
	var turns []func() sample
	if r.baselineOf(row) == besideFloor {
		floor := diskFloor(t, r.disk, row.limits)
		turns = append(turns, func() sample { return floor(length) })
	}

	clusters := r.clustersOf(t, row)
	if row.calibrate != nil {
		row.load = row.calibrate(t, clusters)
	}
	for _, c := range clusters {
		run := row.load(t, c)
		run(briefSlice(t))
		run = c.profiled(t, fmt.Sprintf("%s-%c", row.name, 'A'+len(turns)), run)
		turns = append(turns, func() sample { return run(length) })
	}

	fixed := positiveSetting(t, "BARNABAS_BENCH_PAIRS", 0)
	for enough := false; !enough; {
		result.Pairs = append(result.Pairs, runPair(len(result.Pairs), turns))
		enough = result.finished() || len(result.Pairs) >= minPairs && time.Now().After(deadline)
		if fixed > 0 {
			enough = len(result.Pairs) >= fixed
		}
	}
}

// clustersOf returns the clusters of a row, on the row's disk until the test ends.
func (r *sustainedRun) clustersOf(t testing.TB, row sustainedRow) []*secureCluster {
	if row.mkfs != nil {
		baseline, mkfs := r.programs[0], row.mkfs
		if r.baselineOf(row) == besideNoJournal {
			baseline, mkfs = r.programs[1], mkfsExt4("^has_journal")
		}
		return []*secureCluster{
			startSecureCluster(t, baseline, newLoopDevice(t, mkfs), false),
			startSecureCluster(t, r.programs[1], newLoopDevice(t, row.mkfs), false),
		}
	}

	clusters := r.clusters
	if r.baselineOf(row) == besideFloor {
		clusters = clusters[1:]
	}
	if row.limits != (diskLimits{}) {
		for _, c := range clusters {
			c.limit.set(row.limits)
			t.Cleanup(func() { c.limit.set(diskLimits{}) })
		}
	}
	return clusters
}

func printPairs(r *rowResult) {
	fmt.Printf("%s: %d pairs beside %s\n", r.Name, len(r.Pairs), r.Baseline)
	for _, figure := range []string{rateFigure, cpuFigure, bytesFigure, writesFigure, p50Figure, p99Figure} {
		if b := r.of(1, figure); len(b) > 0 {
			ratios := r.ratios(figure)
			fmt.Printf("%-17s %-20s B/A %-22s established %-5v  A %-36s B %s\n", r.Name, figure, ratios, ratios.established(), r.of(0, figure), b)
		}
	}
}

// publishIfComplete changes no page while a row is missing, since that may be the worst one.
func publishIfComplete(t testing.TB, saved *sustainedResults) {
	ordered := &sustainedResults{Machine: saved.Machine}
	for _, row := range sustainedRows {
		result := saved.row(row.name)
		if result == nil && !row.optional {
			t.Logf("the pages are unchanged, because %s is not measured; run make bench-sustained", row.name)
			return
		}
		if result == nil {
			continue
		}

		ordered.put(result)
		if !result.finished() {
			t.Logf("the hour was too short for %s; another run adds pairs to it", row.name)
		}
	}
	if !t.Failed() {
		fixture.Check(t, ordered.publish(".."))
	}
}

// buildOf names a binary by the last line of its version, which has the commit.
func buildOf(t testing.TB, binary string) (name, checksum string) {
	data, err := os.ReadFile(binary)
	fixture.Check(t, err)
	version := strings.TrimSpace(real.Run(t, roundLimit, exec.Command(binary, "--version")))
	return version[strings.LastIndexByte(version, '\n')+1:], fmt.Sprintf("%.8x", sha256.Sum256(data))
}

func describeMachine(t testing.TB, disk blockDevice) string {
	find := func(pattern string, command ...string) string {
		found := regexp.MustCompile(pattern).FindStringSubmatch(real.Run(t, roundLimit, exec.Command(command[0], command[1:]...)))
		if found == nil {
			return "unknown"
		}
		return found[1]
	}
	return fmt.Sprintf("%d cores of %s, %s GiB, Linux %s, %s, Java %s", runtime.NumCPU(),
		find(`model name\s*: (.*)`, "cat", "/proc/cpuinfo"), find(`Mem: +(\d+)`, "free", "--gibi"), find(`([\d.]+)`, "uname", "-r"),
		find(`(\S+)`, "findmnt", "-no", "FSTYPE", "-T", disk.dir), find(` ([\d.]+)`, "java", "--version"))
}
