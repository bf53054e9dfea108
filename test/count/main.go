// Command count reads the output of "go test -json". It shows progress, prints
// each failure as it happens, lists the slowest tests, repeats all failures with
// their reasons, and closes with one line of counts:
//
//	N passed, N failed, N skipped
//
// Its exit status is 1 if anything failed, and, with CI set, if anything was
// skipped: a test with real programs that does not run proves nothing. Tests
// and subtests count alike; a package that does not build counts as one failure.
package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	maxOutputLines = 2000 // kept of one test
	reasonLines    = 12   // repeated at the end
	slowestTests   = 10
)

type event struct {
	Action, Package, Test, Output, ImportPath, FailedBuild string
	Elapsed                                                float64
	Time                                                   time.Time
}

type tally struct {
	out             io.Writer
	strict          bool // a skipped test fails
	began, reported time.Time

	passed, skipped int
	failures        []string
	failedPackages  map[string]bool
	output          map[string][]string  // of the tests and builds in progress
	running         map[string]time.Time // when each top-level test started or resumed
	finished        []event              // of top-level tests
}

func main() {
	if !count(os.Stdin, os.Stdout, os.Getenv("CI") != "") {
		os.Exit(1)
	}
}

func count(in io.Reader, out io.Writer, strict bool) (ok bool) {
	t := &tally{out: out, strict: strict, began: time.Now(), reported: time.Now(), failedPackages: map[string]bool{},
		output: map[string][]string{}, running: map[string]time.Time{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 1<<20), 64<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(out, lines.Text())
			continue
		}
		t.measure(e)
		t.add(e)
		if time.Since(t.reported) > time.Minute {
			t.progress("...   %d tests passed so far, now in %s", t.passed, e.Package)
		}
	}
	if err := lines.Err(); err != nil {
		t.fail("reading the test output", []string{err.Error() + "\n"})
	}
	t.printSlowest()
	if len(t.failures) > 0 {
		fmt.Fprintf(out, "\nFailures:\n%s", strings.Join(t.failures, ""))
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", t.passed, len(t.failures), t.skipped)
	return len(t.failures) == 0 && t.passed > 0
}

func (t *tally) progress(format string, args ...any) {
	t.reported = time.Now()
	fmt.Fprintf(t.out, "%7s %s\n", time.Since(t.began).Round(time.Second), fmt.Sprintf(format, args...))
}

// measure uses the timestamps too, because Elapsed omits parallel subtests.
func (t *tally) measure(e event) {
	if e.Test == "" || strings.Contains(e.Test, "/") {
		return
	}
	switch name := e.Package + " " + e.Test; e.Action {
	case "run", "cont":
		t.running[name] = e.Time
	case "pass", "fail":
		if began, ok := t.running[name]; ok {
			e.Elapsed = max(e.Elapsed, e.Time.Sub(began).Seconds())
		}
		delete(t.running, name)
		t.finished = append(t.finished, e)
	}
}

func (t *tally) printSlowest() {
	if len(t.finished) == 0 {
		return
	}
	slices.SortStableFunc(t.finished, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	fmt.Fprintln(t.out, "\nSlowest tests:")
	for _, e := range t.finished[:min(slowestTests, len(t.finished))] {
		fmt.Fprintf(t.out, "%6.1fs %s %s\n", e.Elapsed, e.Package, e.Test)
	}
}

func (t *tally) add(e event) {
	name := cmp.Or(e.ImportPath, e.Package+" "+e.Test)
	output := t.output[name]
	switch {
	case strings.HasPrefix(e.Output, "simulation: "): // its number of seeds
		t.progress("%s", strings.TrimSpace(e.Output))
		return
	case e.Action == "output" || e.Action == "build-output":
		if len(output) < maxOutputLines && !strings.HasPrefix(e.Output, "=== ") {
			t.output[name] = append(output, e.Output)
		}
		return
	case e.Action == "pass" && e.Test == "":
		t.progress("ok    %s %.1fs", e.Package, e.Elapsed)
	case e.Action == "pass":
		t.passed++
	case e.Action == "skip" && e.Test != "" && t.strict:
		t.fail(name+" (skipped, which fails in CI)", output)
	case e.Action == "skip" && e.Test != "":
		t.skipped++
		t.progress("SKIP  %s\n%s", name, strings.Join(output, ""))
	case e.Action == "fail" && e.Test != "":
		t.failedPackages[e.Package] = true
		t.fail(name, output)
	case e.Action == "fail":
		t.failPackage(e, name)
	default:
		return
	}
	delete(t.output, name)
}

// failPackage also reports the tests that a panic or a timeout left unfinished.
func (t *tally) failPackage(e event, name string) {
	for _, test := range slices.Sorted(maps.Keys(t.output)) {
		if test != name && strings.HasPrefix(test, name) && test != e.FailedBuild {
			t.failedPackages[e.Package] = true
			t.fail(test+" (did not finish)", t.output[test])
			delete(t.output, test)
		}
	}
	if output := slices.Concat(t.output[e.FailedBuild], t.output[name]); t.failedPackages[e.Package] {
		t.progress("FAIL  %s\n%s", name, strings.Join(output, ""))
	} else {
		t.fail(name, output)
	}
}

func (t *tally) fail(name string, output []string) {
	t.progress("FAIL  %s\n%s", name, strings.Join(output, ""))
	// The logs of a test's processes follow its own messages.
	if i := slices.IndexFunc(output, func(line string) bool { return strings.HasSuffix(line, " printed:\n") }); i > 0 {
		output = output[:i]
	}
	if n := len(output); n > reasonLines {
		output = slices.Concat(output[:reasonLines/2], []string{"    ..."}, output[n-reasonLines/2:])
	}
	summary := "FAIL  " + name + "\n"
	for _, line := range output {
		summary += fmt.Sprintf("%.300s\n", strings.TrimSuffix(line, "\n"))
	}
	t.failures = append(t.failures, summary)
}
