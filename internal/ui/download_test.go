package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The browser tests compare whole downloads with the printed command.
func TestAPieceSaysWhatHappenedSinceThePlan(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("t", 1))
	s, k := serveCluster(t, c)
	admin := kadm.NewClient(k)
	for range 3 {
		framed := []byte{0, 0, 0, 0, 1, 2}
		must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: framed}).FirstErr())
	}

	plan := get[downloadPlan](t, s, "download-plan?name=t&format=jsonl")
	path := "api/download?name=t&spans=0.0.3&topicId=" + plan.TopicID
	fetch := func(s *Server, query string) (status downloadStatus) {
		t.Helper()
		response, body := call(t, s, path+query, "")
		line, _, _ := strings.Cut(body, "\n")
		if err := json.Unmarshal([]byte(line), &status); err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("the piece with %s = %s %s, want 200 with a status", query, response.Status, body)
		}
		return status
	}
	wantError := func(s *Server, query string, status int, text string) {
		t.Helper()
		if response, body := call(t, s, path+query, ""); response.StatusCode != status || !strings.Contains(body, text) {
			t.Errorf("the piece with %s = %s %s, want %d with %q", query, response.Status, body, status, text)
		}
	}

	// Stored bytes need no registry. Decoded records and a filter do.
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer registry.Close()
	undecoding := serve(t, Options{Bootstrap: c.Addrs()[0], SchemaRegistry: registry.URL})
	if got := fetch(undecoding, "&format=jsonl"); got.Records != 3 || got.Incomplete {
		t.Errorf("JSON Lines without the registry = %+v, want all 3 records", got)
	}
	if got := fetch(undecoding, "&format=jsonl&filter=a%3D1"); !got.Incomplete {
		t.Errorf("a search without the registry = %+v, want it incomplete", got)
	}
	wantError(undecoding, "&format=csv", http.StatusBadGateway, "Schema registry")

	for range maxBulkRequests {
		s.bulk.Take()
	}
	wantError(s, "&format=jsonl", http.StatusTooManyRequests, "busy")
	if found := get[search](t, s, "records?name=t"); len(found.Records) != 3 {
		t.Errorf("a search beside the downloads finds %d records, want 3", len(found.Records))
	}
	for range maxBulkRequests {
		s.bulk.Release()
	}

	var deleted kadm.Offsets
	deleted.AddOffset("t", 0, 2, -1)
	_, err := admin.DeleteRecords(t.Context(), deleted)
	must(t, err)
	if got := fetch(s, "&format=jsonl"); got.Records != 1 || !got.Incomplete || !strings.Contains(fmt.Sprint(got.Warnings), "were deleted") {
		t.Errorf("the piece after a deletion = %+v, want 1 record, incomplete, with a warning", got)
	}

	path = "api/download?name=t&spans=0.0.3&topicId=" + strings.Repeat("01", 16)
	wantError(s, "&format=jsonl", http.StatusConflict, "created again")
}
