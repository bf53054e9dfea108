package cut

import "testing"

func TestOnlyProcessedRecordsOfARepartitionTopicAreAPurge(t *testing.T) {
	committed := func(group string) (int64, bool) {
		offset, ok := map[string]int64{"my-app": 10, "behind": 9}[group]
		return offset, ok
	}
	for topic, want := range map[string]bool{
		"my-app-counts-repartition":               true,
		"my-app-join-subscription-response-topic": true,
		"my-app-counts-changelog":                 false,
		"my-apple-counts-repartition":             false,
		"behind-counts-repartition":               false,
	} {
		if got := IsPurge(topic, 10, committed); got != want {
			t.Errorf("IsPurge(%q) = %t, want %t", topic, got, want)
		}
	}
}
