package ui

import (
	"testing"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kgo"
)

// If it read records, one person's quota would hold up everybody's pages, at a mere login.
func TestTheMenuFindsConnectWithoutWorkersAndReadsNoRecords(t *testing.T) {
	for topic, want := range map[string]bool{
		"connect-status":         true,
		"my_connect_statuses":    true,
		"connect-cluster-status": true,
		"connect-offsets":        false,
		"connection-status":      false,
	} {
		t.Run(topic, func(t *testing.T) {
			s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic(topic, 1)))
			must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())

			// A search that fetched would wait for this turn.
			must(t, s.fetches.Do(t.Context(), func() error {
				if got := get[map[string]bool](t, s, "connect")["found"]; got != want {
					t.Errorf("found = %t, want %t", got, want)
				}
				return nil
			}))
		})
	}
}
