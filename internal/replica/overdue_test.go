package replica

import (
	"testing"
	"time"

	"barnabas/internal/config"
)

func TestAFetchThatHasJustBegunIsNotOverdue(t *testing.T) {
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "replica.fetch.wait.max.ms": "100"})
	if err != nil {
		t.Fatal(err)
	}
	m, f := &Manager{cluster: &Cluster{Config: config.NewDynamic(c)}, fetchers: &fetchers{}}, &fetcher{}
	m.fetchers.mu.all = map[fetcherKey]*fetcher{{leader: 2}: f}
	f.awaitResponse()
	if m.OverdueLeaders(time.Second)[2] {
		t.Error("leader 2 is overdue as soon as the fetch begins, want it to get a second")
	}
	if !m.OverdueLeaders(time.Second)[2] {
		t.Error("it is not overdue after a whole interval")
	}
}
