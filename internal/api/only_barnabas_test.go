package api

import (
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
)

func TestOnlyAKnownKafkaBrokerEndsAJoiningMember(t *testing.T) {
	b := handlersBroker(t, nil)
	now := time.UnixMilli(1 << 40)
	b.Now = func() time.Time { return now }
	for _, step := range []struct {
		name  string
		kafka bool
		want  wire.Code
	}{
		{"a broker is unreachable", false, wire.CoordinatorNotAvailable},
		{"it still is", false, wire.CoordinatorNotAvailable},
		{"it turns out to be Kafka", true, wire.CoordinatorNotAvailable},
		{"it stays", true, wire.UnsupportedVersion},
		{"it is replaced by an unknown one", false, wire.CoordinatorNotAvailable},
	} {
		b.Peers = knownPeers{kafka: step.kafka}
		if code := b.onlyBarnabas(true); code != step.want {
			t.Errorf("%s: code for a joining member = %v, want %v", step.name, code, step.want)
		}
		now = now.Add(time.Hour)
	}
}
