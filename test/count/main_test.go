package main

import (
	"fmt"
	"strings"
	"testing"
)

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
	for _, want := range []string{"Slowest tests:\n  30.0s a TestParallel\n  11.0s b Test11\n", "3.0s b Test3\n\nFailures:"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing from:\n%s", want, &out)
		}
	}
}
