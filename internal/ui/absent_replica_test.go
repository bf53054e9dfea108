package ui

import (
	"net/http"
	"strings"
	"testing"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestEmptyingATopicIsPartlyDoneWhileAReplicaCouldLeadWithItsRecords(t *testing.T) {
	t.Parallel()
	c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithTopic("t", 1),
		barnabastest.WithTopicConfig("t", "unclean.leader.election.enable", "true"))
	s, k := serveCluster(t, c)
	must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	c.Stop(2)

	response, body := call(t, s, "api/empty-topic", `{"name":"t","confirm":"t"}`)
	if response.StatusCode != http.StatusBadRequest {
		t.Errorf("status = %s, want 400", response.Status)
	}
	for _, want := range []string{partlyDone, "t-0 on broker 2 is down", `\"offset\":1}`, "barnabas delete-records"} {
		if !strings.Contains(body, want) {
			t.Errorf("response = %s, want one with %s", body, want)
		}
	}
}
