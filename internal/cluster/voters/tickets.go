package voters

import (
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
)

// prefetchInterval is how often a node checks whether a voter's Kerberos ticket is missing or due.
const prefetchInterval = 5 * time.Second

// prefetcher is a SASL mechanism that needs a ticket for each address.
type prefetcher interface {
	// Prefetch gets or refreshes the ticket, and does not wait for it.
	Prefetch(address string)
}

// prefetcherOf returns nil unless a dialer logs in with Kerberos.
func prefetcherOf(dialer peer.Dialer) prefetcher {
	login, _ := dialer.(peer.SASL)
	p, _ := login.Mechanism.(prefetcher)
	return p
}

// keepTickets keeps a ticket for every voter until the Service is closed. A node may first need one when the
// leader fails, and a failover must not depend on the KDC.
func (s *Service) keepTickets() {
	for {
		addresses := s.o.Config.Quorum().Addresses()
		status, _ := s.Status()
		for _, member := range status.Members {
			addresses = append(addresses, member.Addr)
		}

		// The mechanism is a static property, but each reload makes a new one.
		login := prefetcherOf(s.credentials.current())
		for _, address := range addresses {
			if address != "" {
				login.Prefetch(address)
			}
		}

		if !pacing.Sleep(s.ctx, wakeup.Until(prefetchInterval)) {
			return
		}
	}
}
