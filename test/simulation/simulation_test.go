package simulation

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// totals count what all seeds have done.
type totals struct {
	seeds, failures, faults, records, transactions, commits, probes atomic.Int64

	batchedReads, batchedWrites, lostBatches, conflictingBatches atomic.Int64
}

// settings come from BARNABAS_SIMULATION_*; see README.md.
type settings struct {
	first, seeds, failures int
	limit                  time.Duration
	faults                 []fault
	logs                   string
	simulate               func(seed uint64, allowed []fault, h *history, total *totals) // nil: the function of that name
}

func setting[T any](t *testing.T, name string, fallback T, parse func(string) (T, error)) T {
	name = "BARNABAS_SIMULATION_" + name
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	value, err := parse(text)
	if err != nil {
		t.Fatalf("invalid environment variable %s: %v", name, err)
	}
	return value
}

func readSettings(t *testing.T) settings {
	s := settings{seeds: 5, logs: os.Getenv("BARNABAS_SIMULATION_LOGS")}
	if s.limit = setting(t, "TIME", 0, time.ParseDuration); s.limit > 0 {
		s.seeds = math.MaxInt
	}
	s.seeds = setting(t, "SEEDS", s.seeds, strconv.Atoi)
	s.failures = setting(t, "FAILURES", 1, strconv.Atoi)
	s.first = setting(t, "FIRST_SEED", 1, func(text string) (int, error) {
		if text == "random" {
			return rand.IntN(1e9), nil
		}
		return strconv.Atoi(text)
	})
	s.faults = setting(t, "FAULTS", faults, func(text string) (chosen []fault, _ error) {
		known := slices.Concat(faults, voterFaults, extraFaults)
		if durableLocks {
			known = append(known, slowFaults...)
		}
		for pattern := range strings.SplitSeq(text, ",") {
			matching := slices.DeleteFunc(slices.Clone(known), func(f fault) bool { return !matches(f.name, pattern) })
			if len(matching) == 0 {
				return nil, fmt.Errorf("this build has no fault %q", pattern)
			}
			chosen = append(chosen, matching...)
		}
		return chosen, nil
	})
	return s
}

func TestMain(m *testing.M) {
	debug.SetGCPercent(300) // no higher: pools keep ended brokers alive for two cycles
	m.Run()
}

func TestSimulation(t *testing.T) { runSeeds(t, readSettings(t)) }

func runSeeds(t *testing.T, s settings) {
	began := time.Now()
	t.Setenv("GODEBUG", os.Getenv("GODEBUG")+",tracebacklabels=1") // a panic names its seed
	var total totals
	var next atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for int(total.failures.Load()) < s.failures && (s.limit == 0 || time.Since(began) < s.limit) {
				i := int(next.Add(1)) - 1
				if i >= s.seeds {
					return
				}
				// Of the seeds of TestBank, the first fsyncs nothing and the fifth fsyncs transactions and their input.
				if inThisRun(i%4 == 0) {
					runSeed(t, s, s.first+i, &total)
				}
			}
		})
	}
	workers.Wait()
	fmt.Printf("simulation: %d seeds from %d, %d failed, in %v: %d faults, %d probes of availability; acknowledged %d records, %d transactions, %d offset commits\n",
		total.seeds.Load(), s.first, total.failures.Load(), brief(time.Since(began)),
		total.faults.Load(), total.probes.Load(), total.records.Load(), total.transactions.Load(), total.commits.Load())
	if reads := total.batchedReads.Load(); reads > 0 {
		fmt.Printf("simulation: %d batched reads and %d batched writes of states, with %d lost responses and %d conflicts\n",
			reads, total.batchedWrites.Load(), total.lostBatches.Load(), total.conflictingBatches.Load())
	}
}

// TestExtraFaults runs one seed of each fault that TestSimulation leaves out.
//
//race:off repeats the simulation with further seeds
func TestExtraFaults(t *testing.T) {
	for i, f := range extraFaults {
		t.Run(f.name, func(t *testing.T) { runSeed(t, settings{faults: []fault{f}}, i, &totals{}) })
	}
}

// TestSeedsThatFailed repeats seeds that are beyond the reach of a short run.
//
//race:off repeats the simulation with further seeds
func TestSeedsThatFailed(t *testing.T) {
	for _, c := range []struct {
		name string
		seed int
	}{
		{"a paused broker reboots and leads again", 1793},
		{"the most complete log ends in a gap", 429482145},
		{"a possible loss aborts a commit of protocol 2 that has no marker yet", 37187966},
		{"a possible loss aborts a commit of protocol 1 that has no marker yet", 37188000},
		{"the fsync of a deletion fails before a power loss", 98982594},
	} {
		t.Run(c.name, func(t *testing.T) { runSeed(t, settings{faults: faults}, c.seed, &totals{}) })
	}
}

// hangTimeout is the real time after which a seed counts as hung: a goroutine
// spins, waits for a mutex whose holder waits for time to pass, or never ends.
// Under the race detector and beside other tests, a sound seed can take minutes.
const hangTimeout = 10 * time.Minute

func runSeed(t *testing.T, s settings, seed int, total *totals) {
	if s.simulate == nil {
		s.simulate = simulate
	}
	h := &history{}
	watchdog := time.AfterFunc(hangTimeout, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("seed %d hangs:\n%s", seed, h.text(false)))
	})
	defer watchdog.Stop()
	pprof.Do(context.Background(), pprof.Labels("seed", strconv.Itoa(seed)), func(context.Context) {
		synctest.Test(t, func(*testing.T) { s.simulate(uint64(seed), s.faults, h, total) })
	})
	total.seeds.Add(1)
	failed := len(h.violations) > 0
	var story string
	if s.logs != "" && (failed || s.seeds == 1) {
		file := filepath.Join(s.logs, fmt.Sprintf("seed-%d.log", seed))
		if err := os.WriteFile(file, []byte(h.text(true)), 0o644); err != nil {
			t.Error(err)
		}
		story = "history: " + file
	} else if failed {
		story = h.text(false)
	}
	if failed {
		total.failures.Add(1)
		t.Errorf("seed %d violates %s\n%s\nrepeat: %s", seed, strings.Join(h.violations, "\nand "), story, repeatCommand(t, seed))
	}
}

// repeatCommand runs a seed with the same faults, several times because scheduling varies.
func repeatCommand(t *testing.T, seed int) string {
	if durableLocks && os.Getenv("BARNABAS_MUTATION") == "" { // TestSlowDisks makes that build, and sets the faults
		return fmt.Sprintf("BARNABAS_SIMULATION_SLOW_SEED=%d go test ./test/simulation -tags soak -count=1 -timeout=1h -run '^TestSlowDisks$'", seed)
	}
	command := "go test ./test/simulation -count=20 -failfast"
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, flag := range info.Settings {
			if flag.Key == "-tags" {
				command += " -tags " + flag.Value
			}
		}
	}
	settings := fmt.Sprintf("BARNABAS_SIMULATION_FIRST_SEED=%d BARNABAS_SIMULATION_SEEDS=1", seed)
	for _, name := range []string{"FAULTS", "TIER_SEEDS", "SHARE_SEEDS"} {
		if value := os.Getenv("BARNABAS_SIMULATION_" + name); value != "" {
			settings += fmt.Sprintf(" BARNABAS_SIMULATION_%s='%s'", name, value)
		}
	}
	return fmt.Sprintf("%s %s -run '^%s$'", settings, command, t.Name())
}

func TestAFailedSeedIsRepeatedWithItsTestAndFaults(t *testing.T) {
	t.Setenv("BARNABAS_SIMULATION_FAULTS", "flip-*,kill")
	got := repeatCommand(t, 7)
	for _, want := range []string{"FIRST_SEED=7 ", "FAULTS='flip-*,kill' ", t.Name()} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from %q", want, got)
		}
	}
}
