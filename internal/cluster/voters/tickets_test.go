package voters

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"

	"github.com/twmb/franz-go/pkg/sasl"
)

// ticketLogin records the addresses for which tickets are prefetched.
type ticketLogin struct {
	sasl.Mechanism
	addresses []string
}

func (l *ticketLogin) Prefetch(address string) { l.addresses = append(l.addresses, address) }

func TestANodeKeepsTicketsForVotersThatItHasNeverDialed(t *testing.T) {
	c, err := config.NewBroker(map[string]string{"process.roles": "broker", "node.id": "4",
		"controller.listener.names": "CONTROLLER", "controller.quorum.voters": "1@a:9093,2@b:9093"})
	if err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		login := &ticketLogin{}
		s := &Service{o: Options{Config: c}, credentials: &credentials{config: c}}
		s.credentials.mu.loaded = time.Now()
		s.credentials.mu.dialer = peer.SASL{Mechanism: login}
		s.ctx, s.cancel = context.WithTimeout(t.Context(), prefetchInterval+time.Second)
		defer s.cancel()

		s.keepTickets()
		if want := []string{"a:9093", "b:9093", "a:9093", "b:9093"}; !slices.Equal(login.addresses, want) {
			t.Errorf("prefetched = %v, want %v", login.addresses, want)
		}
	})
}
