package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	maxOutputLines = 2000 // kept of one test: its first and its last
	reasonLines    = 12   // repeated at the end
	slowest        = 10   // tests and packages that are listed
	costliest      = 30   // packages whose CPU time is listed
)

type event struct {
	Action, Package, Test, Output, ImportPath, FailedBuild string
	Elapsed                                                float64
	Time                                                   time.Time
}

// tally counts and reports the events of go test -json.
type tally struct {
	out    io.Writer
	tier   tier   // whose make target repeats a test
	strict bool   // a skipped test fails
	logs   string // the directory for the output of failed tests, or ""
	began  time.Time

	lock            sync.Mutex // guards the rest, and orders the writes to out
	passed, skipped int
	unmatched       int // packages in which -run selected nothing, although the parent of a subtest may have passed
	failures        []string
	failedPackages  map[string]bool
	output          map[string][]string  // of the tests and builds in progress
	seeds           map[string]string    // the variable that a top-level test printed
	running         map[string]time.Time // when each top-level test started or resumed
	tests, packages []event              // that have finished
	cpu             map[string]float64   // seconds by package, over all its runs
}

func newTally(out io.Writer, strict bool) *tally {
	return &tally{out: out, tier: goOnly, strict: strict, began: time.Now(), failedPackages: map[string]bool{},
		output: map[string][]string{}, seeds: map[string]string{}, running: map[string]time.Time{},
		cpu: map[string]float64{}}
}

// read takes in the output of one go test.
func (t *tally) read(in io.Reader) {
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 1<<20), 64<<20)
	for lines.Scan() {
		var e event
		err := json.Unmarshal(lines.Bytes(), &e)
		t.lock.Lock()
		if err != nil {
			fmt.Fprintln(t.out, lines.Text())
		} else {
			t.measure(e)
			t.add(e)
		}
		t.lock.Unlock()
	}
	if err := lines.Err(); err != nil {
		t.failCommand("reading the test output", err)
		_, _ = io.Copy(io.Discard, in) // so that go test can end
	}
}

func (t *tally) failed() int {
	t.lock.Lock()
	defer t.lock.Unlock()
	return len(t.failures)
}

func (t *tally) failCommand(what string, err error) {
	t.lock.Lock()
	defer t.lock.Unlock()
	t.fail(what, "", []string{err.Error() + "\n"})
}

// showRunning prints the counts and the test that has been running longest.
func (t *tally) showRunning() {
	t.lock.Lock()
	defer t.lock.Unlock()
	state := "compiling"
	if len(t.running) > 0 {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(t.running)), func(a, b string) int {
			return t.running[a].Compare(t.running[b])
		})
		state = fmt.Sprintf("%s has run for %v", oldest, time.Since(t.running[oldest]).Round(time.Second))
	}
	t.progress("...   %d passed, %d failed; %s", t.passed, len(t.failures), state)
}

// finish prints the summary and reports whether the run passed.
func (t *tally) finish() bool {
	t.lock.Lock()
	defer t.lock.Unlock()
	t.printSlowest("tests", t.tests)
	t.printSlowest("packages", t.packages)
	t.printCPU()
	ran := t.passed > 0 && t.unmatched < len(t.packages)
	if len(t.failures) > 0 {
		fmt.Fprintf(t.out, "\nFailures:\n%s", strings.Join(t.failures, ""))
	} else if !ran {
		fmt.Fprintln(t.out, "No test ran.")
	}
	fmt.Fprintf(t.out, "%d passed, %d failed, %d skipped\n", t.passed, len(t.failures), t.skipped)
	return len(t.failures) == 0 && ran
}

func (t *tally) progress(format string, args ...any) {
	fmt.Fprintf(t.out, "%7s %s\n", time.Since(t.began).Round(time.Second), fmt.Sprintf(format, args...))
}

// measure uses the timestamps too, because Elapsed omits parallel subtests.
func (t *tally) measure(e event) {
	name, ended := e.Package+" "+e.Test, e.Action == "pass" || e.Action == "fail"
	switch {
	case strings.Contains(e.Test, "/"):
	case e.Test == "" && ended:
		t.packages = append(t.packages, e)
		maps.DeleteFunc(t.running, func(test string, _ time.Time) bool { return strings.HasPrefix(test, name) })
	case e.Action == "run" || e.Action == "cont":
		t.running[name] = e.Time
	case e.Action == "pause" || e.Action == "skip":
		delete(t.running, name)
	case ended:
		if began, ok := t.running[name]; ok {
			e.Elapsed = max(e.Elapsed, e.Time.Sub(began).Seconds())
		}
		delete(t.running, name)
		t.tests = append(t.tests, e)
	}
}

func (t *tally) printSlowest(what string, finished []event) {
	if len(finished) == 0 {
		return
	}
	slices.SortStableFunc(finished, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	fmt.Fprintf(t.out, "\nSlowest %s:\n", what)
	for _, e := range finished[:min(slowest, len(finished))] {
		fmt.Fprintf(t.out, "%6.1fs %s\n", e.Elapsed, strings.TrimSpace(e.Package+" "+e.Test))
	}
}

func (t *tally) printCPU() {
	if len(t.cpu) == 0 {
		return
	}
	var total float64
	for _, seconds := range t.cpu {
		total += seconds
	}
	packages := slices.SortedFunc(maps.Keys(t.cpu), func(a, b string) int { return cmp.Compare(t.cpu[b], t.cpu[a]) })
	fmt.Fprintf(t.out, "\nMost CPU time, of %.0fs without compilation and shared JVMs:\n", total)
	for _, name := range packages[:min(costliest, len(packages))] {
		fmt.Fprintf(t.out, "%6.1fs %s\n", t.cpu[name], name)
	}
}

func (t *tally) add(e event) {
	name := cmp.Or(e.ImportPath, e.Package+" "+e.Test)
	output := t.output[name]
	switch {
	case strings.HasPrefix(e.Output, "simulation: "): // its number of seeds
		t.progress("%s", strings.TrimSpace(e.Output))
		return
	case e.Test == "" && strings.HasPrefix(e.Output, "cpu: "): // from timed
		var user, system float64
		if _, err := fmt.Sscanf(e.Output, "cpu: %f %f", &user, &system); err == nil {
			t.cpu[e.Package] += user + system
		}
		return
	case e.Test == "" && strings.HasSuffix(e.Output, " [no tests to run]\n"):
		t.unmatched++
		return
	case e.Action == "output" || e.Action == "build-output":
		if m := seedLine.FindStringSubmatch(e.Output); m != nil {
			t.seeds[topLevel(name)] = "BARNABAS_SEED=" + m[1] + " "
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			t.output[name] = append(makeRoom(output), e.Output)
		}
		return
	case e.Action == "pass" && e.Test == "":
		t.progress("ok    %s %.1fs", e.Package, e.Elapsed)
	case e.Action == "pass":
		t.passed++
	case e.Action == "skip" && e.Test != "" && t.strict:
		t.fail(name+" (skipped, which fails in CI)", t.repeat(name), output)
	case e.Action == "skip" && e.Test != "":
		t.skipped++
		t.progress("SKIP  %s\n%s", name, strings.Join(output, ""))
	case e.Action == "fail" && e.Test != "":
		t.failedPackages[e.Package] = true
		t.fail(name, t.repeat(name), output)
	case e.Action == "fail":
		t.failPackage(e, name)
	default:
		return
	}
	delete(t.output, name)
}

// makeRoom drops lines from the middle of a full output. The reason of a failure is near one end.
func makeRoom(output []string) []string {
	if len(output) < maxOutputLines {
		return output
	}
	return slices.Replace(output, maxOutputLines/2, maxOutputLines*3/4, "    ... (lines omitted)\n")
}

// failPackage also reports the tests that a panic or a timeout left unfinished.
func (t *tally) failPackage(e event, name string) {
	for _, test := range slices.Sorted(maps.Keys(t.output)) {
		if test != name && strings.HasPrefix(test, name) && test != e.FailedBuild {
			t.failedPackages[e.Package] = true
			t.fail(test+" (did not finish)", t.repeat(test), t.output[test])
			delete(t.output, test)
		}
	}
	if output := slices.Concat(t.output[e.FailedBuild], t.output[name]); t.failedPackages[e.Package] {
		t.progress("FAIL  %s\n%s", name, strings.Join(output, ""))
	} else {
		t.fail(name, t.repeat(name), output)
	}
}

var (
	seedLine   = regexp.MustCompile(`BARNABAS_SEED[= ](\d+)`)
	repeatLine = regexp.MustCompile(`(?m)^\s*repeat: (.+)`)
)

// topLevel cuts the subtests off "package test".
func topLevel(name string) string {
	pkg, test, _ := strings.Cut(name, " ")
	test, _, _ = strings.Cut(test, "/")
	return pkg + " " + test
}

// repeat returns the command that runs "package test" again. It names the top-level test,
// because a subtest can depend on those before it.
func (t *tally) repeat(name string) string {
	pkg, test, _ := strings.Cut(topLevel(name), " ")
	command, selecting := "make "+string(t.tier)+" PKG=./", " RUN="
	if os.Getenv("BARNABAS_SOAK") != "" { // which runs every test with the race detector
		command, selecting = "BARNABAS_SOAK=1 go test -race -tags interop,release,soak -count=1 -timeout 10h ./", " -run "
	}
	command = t.seeds[topLevel(name)] + command + strings.TrimPrefix(pkg, module)
	if test != "" {
		command += selecting + test
	}
	return command
}

// keep writes a failure's output to a file, and returns the line that names it.
func (t *tally) keep(output string) string {
	if t.logs == "" {
		return ""
	}
	file := filepath.Join(t.logs, fmt.Sprintf("failure-%d.log", len(t.failures)+1))
	if err := os.WriteFile(file, []byte(output), 0o600); err != nil {
		return fmt.Sprintf("    the output was not kept: %v\n", err)
	}
	return "    output: " + file + "\n"
}

func (t *tally) fail(name, repeat string, output []string) {
	whole := strings.Join(output, "")
	if m := repeatLine.FindStringSubmatch(whole); m != nil { // the test knows better
		repeat = m[1]
	}
	footer := t.keep(name + "\n" + whole)
	if repeat != "" {
		footer += "    repeat: " + repeat + "\n"
	}
	t.progress("FAIL  %s\n%s%s", name, whole, footer)
	// The logs of a test's processes follow its own messages.
	if i := slices.IndexFunc(output, func(line string) bool { return strings.HasSuffix(line, " printed:\n") }); i > 0 {
		output = output[:i]
	}
	if n := len(output); n > reasonLines {
		output = slices.Concat(output[:reasonLines/2], []string{"    ..."}, output[n-reasonLines/2:])
	}
	var summary strings.Builder
	summary.WriteString("FAIL  " + name + "\n")
	for _, line := range output {
		fmt.Fprintf(&summary, "%.300s\n", strings.TrimSuffix(line, "\n"))
	}
	t.failures = append(t.failures, summary.String()+footer)
}
