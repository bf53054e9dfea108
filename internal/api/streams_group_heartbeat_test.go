package api

import (
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
)

func TestAnUnreachableBrokerDoesNotEndAStreamsApplication(t *testing.T) {
	b := handlersBroker(t, map[string]string{"group.coordinator.rebalance.protocols": "classic,consumer,streams"})
	now := time.UnixMilli(1 << 40)
	b.Now = func() time.Time { return now }
	b.Peers = knownPeers{}
	for range 2 {
		if code := b.streamsProtocol(true).Code; code != wire.CoordinatorNotAvailable {
			t.Fatalf("while a broker has not identified itself: %v", code)
		}
		now = now.Add(time.Hour)
	}
	b.Peers = knownPeers{lackAPI: true}
	if code := b.streamsProtocol(true).Code; code != wire.UnsupportedVersion {
		t.Fatalf("while a broker is known to lack the API: %v", code)
	}
}
