package ui

import (
	"testing"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A search that waited would let one person's quota hold up everybody's pages.
func TestTheMenusSearchForConnectWaitsForNoTurn(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("connect-status", 1))
	s, k := serveCluster(t, c)
	status := &kgo.Record{
		Topic: "connect-status",
		Key:   []byte("status-connector-sink"),
		Value: []byte(`{"state":"RUNNING","trace":null,"worker_id":"127.0.0.1:8083","generation":1}`),
	}
	must(t, k.ProduceSync(t.Context(), status).FirstErr())

	must(t, s.connectSearches.Do(t.Context(), func() error {
		if get[map[string]bool](t, s, "connect")["found"] {
			t.Error("found = true while another search is reading, want false")
		}
		return nil
	}))

	must(t, s.fetches.Do(t.Context(), func() error {
		if !get[map[string]bool](t, s, "connect")["found"] {
			t.Error("found = false while another request has the turn of records, want true")
		}
		return nil
	}))
}
