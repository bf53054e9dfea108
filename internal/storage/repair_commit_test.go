package storage

import "testing"

func TestTheReplayAfterARepairGoesOnlyAsFarAsItsTransactions(t *testing.T) {
	for facts, want := range map[replayFacts]replayStep{
		{}:                                   stopReplay,
		{atLogEnd: true}:                     stopReplay,
		{repairedOpen: true}:                 replayNext,
		{wrongState: true}:                   replayNext,
		{repairedOpen: true, atLimit: true}:  stopReplay,
		{wrongState: true, atLimit: true}:    stopReplay,
		{repairedOpen: true, atLogEnd: true}: updateProducers,
		{wrongState: true, atLogEnd: true}:   updateProducers,
	} {
		if got := decideReplay(facts); got != want {
			t.Errorf("%+v: step = %q, want %q", facts, got, want)
		}
	}
}
