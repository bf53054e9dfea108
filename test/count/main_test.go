package main

import (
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
