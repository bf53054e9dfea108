package reconcile

import (
	"testing"

	"barnabas/internal/coordinator/txn"
)

func TestOnlyCompleteAndCurrentResponsesMakeATransactionUnowned(t *testing.T) {
	type responses = map[int32][]response
	leaders := []leadership{{broker: 1, epoch: 4}, {broker: 2, epoch: 9}}
	first := []response{{Partition: 0, LeaderEpoch: 4}}
	second := []response{{Partition: 1, LeaderEpoch: 9}}
	commit := map[int]txn.Verdict{0: {Outcome: txn.Commit}}
	for _, tc := range []struct {
		name                     string
		poll                     poll
		suspect, coordinatorLost bool
		want                     txn.Outcome
	}{
		{"unowned and suspect", poll{responses: responses{1: first, 2: second}, leaders: leaders}, true, false, txn.Abort},
		{"unowned after a coordinator's loss", poll{responses: responses{1: first, 2: second}, leaders: leaders}, false, true, txn.Abort},
		{"unowned without a loss", poll{responses: responses{1: first, 2: second}, leaders: leaders}, false, false, txn.Hanging},
		{"a broker does not respond", poll{responses: responses{1: first}, leaders: leaders}, true, true, pending},
		{"the leaders are unknown", poll{responses: responses{1: first, 2: second}}, true, true, pending},
		{"a former leader responds", poll{responses: responses{1: append(first, second...)}, leaders: leaders}, true, true, pending},
		{"a response is from an earlier epoch",
			poll{responses: responses{1: first, 2: {{Partition: 1, LeaderEpoch: 8, Verdicts: commit}}}, leaders: leaders}, true, true, pending},
		{"the owner's response is enough",
			poll{responses: responses{2: {{Partition: 1, LeaderEpoch: 9, Verdicts: commit}}}, leaders: leaders}, true, true, txn.Commit},
		{"a coordinator runs Kafka",
			poll{responses: responses{1: first}, foreign: map[int32]bool{2: true}, leaders: leaders}, true, true, unsupported},
		{"another may still respond", poll{foreign: map[int32]bool{2: true}, leaders: leaders}, true, true, pending},
	} {
		if got := tc.poll.decide(0, txn.Open{Suspect: tc.suspect}, tc.coordinatorLost); got.Outcome != tc.want {
			t.Errorf("%s: outcome = %s, want %s", tc.name, got.Outcome, tc.want)
		}
	}
}
