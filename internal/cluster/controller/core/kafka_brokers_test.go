package core

import (
	"strings"
	"testing"

	"barnabas/internal/zk/znode"
)

// play runs a script in a new term of brokers 1, 2 and 3.
func play(t *testing.T, script ...string) *world {
	t.Helper()
	w := cluster(t, []string{"1,2,3"})
	command(t, &w, "elect")
	for _, line := range script {
		t.Logf("%s\n%s", line, command(t, &w, line))
	}
	for _, p := range w.problems {
		t.Errorf("invariant violated: %v", p)
	}
	return w
}

func TestADeletionWaitsForABrokerThatWasLastSeenAsKafka(t *testing.T) {
	record := znode.KafkaBrokerPath(3)
	const lastSeen = "brokers [3] were last seen as Kafka"
	for name, tc := range map[string]struct {
		script []string
		waits  string // part of the reason; "" if the topic is deleted
	}{
		"it is down":                   {[]string{"down 3", "delete t"}, lastSeen},
		"it dies before it responds":   {[]string{"hold 3", "delete t", "down 3"}, lastSeen},
		"it is shutting down":          {[]string{"shutdown 3", "delete t", "down 3"}, lastSeen},
		"it was the controller":        {[]string{"down 3", "failover", "ours 2", "delete t"}, lastSeen},
		"the controller changes":       {[]string{"down 3", "delete t", "failover", "ours 2"}, lastSeen},
		"Barnabas is down too":         {[]string{"down 3", "delete t", "down 2"}, lastSeen},
		"a move was adding it":         {[]string{"reassign t-0 1,2", "reassign t-0 1,3", "down 3", "delete t"}, lastSeen},
		"the records cannot be read":   {[]string{"hide " + znode.KafkaBrokers, "down 3", "delete t"}, "cannot be read"},
		"it returns":                   {[]string{"down 3", "delete t", "up 3"}, ""},
		"its record is cleared":        {[]string{"down 3", "delete t", "remove " + record}, ""},
		"it has no record":             {[]string{"remove " + record, "down 3", "delete t"}, ""},
		"it has no replica any longer": {[]string{"reassign t-0 1,2", "down 3", "down 2", "delete t"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := play(t, append([]string{"ours 2", "set " + record, "create t 1,2,3"}, tc.script...)...)

			if exists := w.tree[znode.TopicPath("t")] != nil; exists != (tc.waits != "") {
				t.Fatalf("the topic exists = %t, want %t", exists, !exists)
			}
			blocked := w.m.BlockedDeletions()
			if tc.waits != "" && (len(blocked) != 1 || !strings.Contains(blocked[0].Reason, tc.waits)) {
				t.Errorf("blocked deletions = %+v, want one with the reason %q", blocked, tc.waits)
			}
		})
	}
}
