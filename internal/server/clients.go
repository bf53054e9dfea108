package server

import (
	"time"

	"barnabas/internal/api"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/clients"
)

// attachment links a connection to its entry in the table of clients. The reading goroutine owns it.
type attachment struct {
	client *clients.Client
	// What the entry was chosen by. A login changes it, and so may any request's header.
	clientID      string
	authenticated bool
	groups        *acl.Groups // of the login when broker was decided
	broker        bool
	hasSoftware   bool
}

// identify returns the connection's entry in the table of clients. It first moves the connection to
// another entry if the client has logged in or changed its client id.
func (c *conn) identify(now time.Time) *clients.Client {
	a := &c.attached
	authenticated := a.authenticated || !c.in.authenticating() // also during a re-authentication
	if authenticated != a.authenticated || c.clientID != a.clientID || c.changedRole() {
		principal := ""
		if authenticated {
			principal = c.info.Principal()
		}
		c.attach(principal, authenticated, now)
	}
	return a.client
}

// changedRole reports whether the groups of a new login have given the client a broker's rights, or taken them.
func (c *conn) changedRole() bool {
	a := &c.attached
	groups := c.info.Groups()
	if groups == a.groups {
		return false
	}
	a.groups = groups
	a.client.SetLoginGroups(groups.Names())
	return a.broker != c.s.o.Broker.LooksLikeBroker(&c.info, c.clientID)
}

// attach moves the connection to the entry for its present identity in the table of clients, so that
// its further requests are counted there.
func (c *conn) attach(principal string, authenticated bool, now time.Time) {
	id := clients.Identity{
		Principal: principal, ClientID: c.clientID, Address: c.info.RemoteHost, Unauthenticated: !authenticated,
		Broker: authenticated && c.s.o.Broker.LooksLikeBroker(&c.info, c.clientID),
	}
	client := c.s.o.Clients.Connect(id, now)
	client.SetLoginGroups(c.info.Groups().Names())
	c.detach(now)
	c.attached = attachment{client: client, clientID: c.clientID, authenticated: authenticated, groups: c.info.Groups(), broker: id.Broker}
	c.attachSoftware()
}

func (c *conn) detach(now time.Time) {
	if c.attached.client != nil {
		c.s.o.Clients.Disconnect(c.attached.client, now)
	}
}

func (c *conn) attachSoftware() {
	if a := &c.attached; !a.hasSoftware && c.info.SoftwareName != "" {
		a.hasSoftware = true
		a.client.SetSoftware(c.info.SoftwareName, c.info.SoftwareVersion)
	}
}

// noteFailedLogin records the SASL failure, if any, of a connection whose reading ended with err.
func (c *conn) noteFailedLogin(err error) {
	if c.info.SASL == nil {
		return
	}
	if principal, reason := c.info.SASL.Failure(err); reason != "" {
		now := time.Now()
		c.attach(principal, false, now)
		c.attached.client.FailLogin(reason, now)
	}
}

// countForClient adds a completed request and its response to its client's entry. It runs before the
// write, so it also counts a response that is then dropped.
func (r *request) countForClient() {
	const sizeField = 4
	sent := 0
	if r.Outcome == api.Respond || r.Outcome == api.LastResponse {
		sent = r.responseSize()
	}
	r.Client.Count(sizeField+r.size, sent, r.Received)

	if r.Throttle > 0 {
		r.Client.Throttle(r.api.Name, r.Throttle, time.Now())
	}
}
