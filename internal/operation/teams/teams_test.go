package teams

import (
	"testing"

	"barnabas/internal/protocol/adminreq"
)

func TestASilentBrokerHidesStoredBytesButNotTheTopicsThatReserveNothing(t *testing.T) {
	const unknown = adminreq.Unknown
	team := adminreq.Team{Name: "shop", UnboundedTopics: unknown, StoredBytes: unknown}
	totals := []adminreq.Team{{Name: "shop", UnboundedTopics: 2, StoredBytes: unknown}}
	share := []adminreq.Team{{Name: "shop", UnboundedTopics: unknown, StoredBytes: 100}}

	addFigures(&team, totals, [][]adminreq.Team{share, nil})
	if team.UnboundedTopics != 2 || team.StoredBytes != unknown {
		t.Errorf("unbounded topics = %d, stored bytes = %d; want 2 and %d", team.UnboundedTopics, team.StoredBytes, unknown)
	}
}
