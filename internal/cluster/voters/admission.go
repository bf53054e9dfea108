package voters

import (
	"errors"
	"log/slog"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security"
)

// CheckAdmission returns an error if a voter would not admit other nodes that are configured like
// itself. Such a voter starts, but no cluster forms around it. It has no side effects.
func CheckAdmission(c *config.Broker) error {
	q := c.Quorum()
	if q == nil || c.BrokerOnly() {
		return nil
	}
	if q.Closed != "" {
		return errors.New("the controller listener is not opened: " + q.Closed)
	}

	k, err := loadCredentials(c, peer.Plaintext{}, security.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	if err := k.servers.CheckControllerPassword(c); err != nil {
		return err
	}

	principal := k.mu.principal
	asksForCertificate := c.ForListener(q.ListenerName).String("ssl.client.auth") != "none"
	if q.Protocol == config.Plaintext || (q.Protocol == config.SSL && !asksForCertificate) {
		principal = security.Anonymous
	}
	if principal == "" { // only a login would show it
		return nil
	}
	return k.authorize(principal)
}
