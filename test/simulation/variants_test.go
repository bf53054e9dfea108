package simulation

import (
	"os"
	"testing"
)

const variantsVariable = "BARNABAS_SIMULATION_VARIANTS"

// inThisRun reports whether to run a seed or variant of a scenario. The race detector makes a simulated
// cluster about six times as slow, so "make test-release" gives it only some variants of a test that is
// marked race:both. Every other run has all variants.
func inThisRun(raced bool) bool {
	return raced || os.Getenv(variantsVariable) != "raced"
}

func TestOnlyTheRacedRunLeavesOutVariants(t *testing.T) {
	for run, want := range map[string][2]bool{"": {true, true}, "raced": {true, false}} {
		t.Setenv(variantsVariable, run)
		if got := [2]bool{inThisRun(true), inThisRun(false)}; got != want {
			t.Errorf("run %q has a raced and an unraced variant = %v, want %v", run, got, want)
		}
	}
}
