package simulation

import (
	"os"
	"testing"
)

const variantsVariable = "BARNABAS_SIMULATION_VARIANTS"

// inThisRun reports whether to run a seed or variant of a scenario. The race detector makes a simulated
// cluster about six times as slow, so "make test-interop" divides the variants of a test that is marked
// race:both between a run with the detector and one without. Every other run has all variants.
//
// The argument must be the same in both runs, so it cannot depend on the order of a map.
func inThisRun(raced bool) bool {
	switch os.Getenv(variantsVariable) {
	case "raced":
		return raced
	case "unraced":
		return !raced
	}
	return true
}

func TestEachVariantIsInOneOfTheDividedRuns(t *testing.T) {
	for run, want := range map[string][2]bool{"": {true, true}, "raced": {true, false}, "unraced": {false, true}} {
		t.Setenv(variantsVariable, run)
		if got := [2]bool{inThisRun(true), inThisRun(false)}; got != want {
			t.Errorf("run %q has a raced and an unraced variant = %v, want %v", run, got, want)
		}
	}
}
