package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func count(in io.Reader, out io.Writer, strict bool) bool {
	t := newTally(out, strict)
	t.read(in)
	return t.finish()
}

func TestAFailureNamesItsCommandWithTheSeedAndKeepsItsOutput(t *testing.T) {
	t.Setenv("BARNABAS_SOAK", "")
	var out strings.Builder
	tally := newTally(&out, true)
	tally.logs = t.TempDir()
	tally.read(strings.NewReader(`{"Action":"output","Package":"barnabas/test/a","Test":"TestA","Output":"BARNABAS_SEED=42\n"}
{"Action":"output","Package":"barnabas/test/a","Test":"TestA/sub","Output":"wrong offset\n"}
{"Action":"fail","Package":"barnabas/test/a","Test":"TestA/sub"}
{"Action":"output","Package":"barnabas/test/b","Test":"TestB","Output":"    repeat: its own command\n"}
{"Action":"fail","Package":"barnabas/test/b","Test":"TestB"}`))
	if want := "repeat: BARNABAS_SEED=42 make test PKG=./test/a RUN=TestA\n"; !strings.Contains(out.String(), want) {
		t.Errorf("%q is missing before the run ends:\n%s", want, &out)
	}
	if strings.Contains(out.String(), "RUN=TestB") {
		t.Errorf("the test's own command was replaced:\n%s", &out)
	}
	if kept, err := os.ReadFile(filepath.Join(tally.logs, "failure-1.log")); !strings.Contains(string(kept), "wrong offset") {
		t.Errorf(`kept log = %q, %v; want "wrong offset"`, kept, err)
	}
}

func TestLongOutputKeepsBothEnds(t *testing.T) {
	const line = `{"Action":"output","Package":"a","Test":"TestA","Output":"%s\n"}` + "\n"
	events := fmt.Sprintf(line, "first") + strings.Repeat(fmt.Sprintf(line, "noise"), 3*maxOutputLines) + fmt.Sprintf(line, "the reason")
	var out strings.Builder
	count(strings.NewReader(events+`{"Action":"fail","Package":"a","Test":"TestA"}`), &out, true)
	for _, want := range []string{"first", "omitted", "the reason"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the shortened output lacks %q", want)
		}
	}
}

func TestASoakFailureIsRepeatedWithTheRaceDetector(t *testing.T) {
	t.Setenv("BARNABAS_SOAK", "1")
	got := newTally(io.Discard, true).repeat("barnabas/test/a TestA/sub")
	if !strings.Contains(got, " -race -tags interop,release,soak ") || !strings.HasSuffix(got, " ./test/a -run TestA") {
		t.Errorf("command to repeat the test = %q, want -race, the soak tags and ./test/a -run TestA", got)
	}
}

func TestASubtestThatNoPackageHasFailsTheRun(t *testing.T) {
	const events = `{"Action":"pass","Package":"%s","Test":"TestA"}
{"Action":"output","Package":"%[1]s","Output":"ok  \t%[1]s\t0.002s%s\n"}
{"Action":"pass","Package":"%[1]s"}
`
	without, with := fmt.Sprintf(events, "a", " [no tests to run]"), fmt.Sprintf(events, "b", "")
	if count(strings.NewReader(without), io.Discard, true) {
		t.Error("the run passed, although only the subtest's parent ran")
	}
	if !count(strings.NewReader(without+with), io.Discard, true) {
		t.Error("the run failed, although one package has the subtest")
	}
}

func TestACommandThatFailsWithoutAnEventIsAFailure(t *testing.T) {
	tally := newTally(io.Discard, true)
	execute(command{args: []string{"false"}}, tally)
	if tally.failed() != 1 {
		t.Errorf("failures = %d, want 1", tally.failed())
	}
}

func TestEveryFailureIsRepeatedWithItsReason(t *testing.T) {
	const events = `{"Action":"output","Package":"a","Test":"TestA","Output":"wrong offset\n"}
{"Action":"fail","Package":"a","Test":"TestA"}
{"Action":"fail","Package":"a"}
{"Action":"build-output","ImportPath":"b [b.test]","Output":"undefined: x\n"}
{"Action":"fail","Package":"b","FailedBuild":"b [b.test]"}
{"Action":"output","Package":"c","Test":"TestC","Output":"panic: test timed out\n"}
{"Action":"fail","Package":"c"}
{"Action":"skip","Package":"d","Test":"TestSkipped"}
{"Action":"pass","Package":"d","Test":"TestD"}`
	var out strings.Builder
	if count(strings.NewReader(events), &out, true) {
		t.Error("the run counts as passed")
	}
	_, end, _ := strings.Cut(out.String(), "Failures:")
	for _, want := range []string{"wrong offset", "undefined: x", "timed out", "TestSkipped", "\n1 passed, 4 failed, 0 skipped\n"} {
		if !strings.Contains(end, want) {
			t.Errorf("%q is missing from:\n%s", want, end)
		}
	}
}

func TestTheTenSlowestTopLevelTestsPrecedeTheFailures(t *testing.T) {
	events := `{"Action":"run","Package":"a","Test":"TestParallel","Time":"2026-01-01T00:00:00Z"}
{"Action":"cont","Package":"a","Test":"TestParallel","Time":"2026-01-01T00:01:00Z"}
{"Action":"pass","Package":"a","Test":"TestParallel/sub","Elapsed":29}
{"Action":"fail","Package":"a","Test":"TestParallel","Time":"2026-01-01T00:01:30Z"}
{"Action":"fail","Package":"a","Elapsed":90}
`
	for i := range 12 {
		events += fmt.Sprintf(`{"Action":"pass","Package":"b","Test":"Test%d","Elapsed":%[1]d}`+"\n", i)
	}
	var out strings.Builder
	count(strings.NewReader(events), &out, true)
	for _, want := range []string{"Slowest tests:\n  30.0s a TestParallel\n  11.0s b Test11\n", "3.0s b Test3\n\nSlowest packages:\n  90.0s a\n\nFailures:"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing from:\n%s", want, &out)
		}
	}
}

func TestCPUTimeIsSummedByPackage(t *testing.T) {
	const events = `{"Action":"output","Package":"a","Output":"cpu: 1.0 0.5\n"}
{"Action":"output","Package":"b","Output":"cpu: 2.0 0.5\n"}
{"Action":"output","Package":"a","Output":"cpu: 3.0 0.0\n"}`
	var out strings.Builder
	count(strings.NewReader(events), &out, true)
	if want := "   4.5s a\n   2.5s b\n"; !strings.Contains(out.String(), want) {
		t.Errorf("%q is missing from:\n%s", want, &out)
	}
}
