package topicname

import "testing"

func TestTheNamesOfStreamsInternalTopics(t *testing.T) {
	for _, c := range []struct {
		name      string
		kind      StreamsKind
		ambiguous bool
	}{
		{"app-KSTREAM-KEY-SELECT-0000000003-repartition", Repartition, false},
		{"app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic", Repartition, false},
		{"app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic", Repartition, false},
		{"app-owner-subscription-registration-topic", Repartition, true},
		{"app-owner-subscription-response-topic", Repartition, true},
		{"app-KSTREAM-JOINTHIS-0000000004-store-changelog", Changelog, true},
		{"app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE--topic", NotStreams, false},
		{"billing-SUBSCRIPTION-RESPONSE-1-topic", NotStreams, false},
		{"orders-repartition-old", NotStreams, false},
		{"orders-1-topic", NotStreams, false},
		{"changelog", NotStreams, false},
	} {
		if kind, ambiguous := OfStreams(c.name); kind != c.kind || ambiguous != c.ambiguous {
			t.Errorf("OfStreams(%q) = %d, %t; want %d, %t", c.name, kind, ambiguous, c.kind, c.ambiguous)
		}
	}
}
