package ui

import (
	"testing"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kgo"
)

// One person's quota would otherwise hold up everybody's pages, at a mere login.
func TestTheMenusSearchForConnectReadsNoRecords(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("connect-status", 1))
	s, k := serveCluster(t, c)
	status := &kgo.Record{
		Topic: "connect-status",
		Key:   []byte("status-connector-sink"),
		Value: []byte(`{"state":"RUNNING","trace":null,"worker_id":"127.0.0.1:8083","generation":1}`),
	}
	must(t, k.ProduceSync(t.Context(), status).FirstErr())

	// A search that fetched would wait for this turn.
	must(t, s.fetches.Do(t.Context(), func() error {
		if get[map[string]bool](t, s, "connect")["found"] {
			t.Error("found = true without a group of workers, want false")
		}
		return nil
	}))
}
