//go:build interop

package storage

import (
	"testing"

	"barnabas/test/support/load"
)

// Directories go from one broker to the next and back: each serves all that the
// others wrote, adds to it, and is stopped or killed. The cases that always run
// cover both with each release of Kafka; make test-release has every combination.
func TestDirectoriesMoveBetweenKafkaAndBarnabas(t *testing.T) {
	for i, turns := range [][]string{
		{"3.9.1", "barnabas", "3.9.1", "barnabas"},
		{"2.8.2", "barnabas", "2.8.2", "barnabas", "3.9.1"}, // with records of formats v0 and v1
		{"barnabas", "3.9.1", "barnabas", "2.8.2"},
	} {
		for _, killed := range []bool{false, true} {
			if killed != (i < 2) && i != 1 && !load.EveryVariant() {
				continue
			}
			name := "stopped"
			if killed {
				name = "killed"
			}
			t.Run(turns[0]+"-first-"+name, func(t *testing.T) {
				t.Parallel()
				takeTurns(t, turns, killed)
			})
		}
	}
}

func takeTurns(t *testing.T, turns []string, killed bool) {
	w := newWorld(t)
	served := map[string][]string{}
	for i, who := range turns {
		w.start(who)
		if i == 0 {
			w.createAll(who)
		}
		continues(t, who, served, w.everything())
		w.fill(i)
		served = w.everything()
		if killed {
			w.process.Kill()
		} else {
			w.stop()
			w.dumpLogSegments("3.9.1")
		}
	}
	w.start("barnabas")
	continues(t, "barnabas at the end", served, w.everything())
	w.stop()
	w.dumpLogSegments("3.9.1")
}
