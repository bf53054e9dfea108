package clients

import (
	"container/list"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Retention is how long a client is listed after its last connection has closed.
	Retention = 15 * time.Minute

	maxRecent                = 4096
	maxRecentUnauthenticated = 1024
	maxText                  = 255
)

// Identity is what the connections of one client have in common.
type Identity struct {
	// Principal is, for an unauthenticated client, the existing user that it failed to log in as, or "".
	Principal string `json:"principal"`
	ClientID  string `json:"client_id"`
	Address   string `json:"address"` // without the port
	// Unauthenticated is set until the TLS handshake and the SASL login have succeeded.
	Unauthenticated bool `json:"unauthenticated"`
	// Broker is set for the connections between brokers.
	Broker bool `json:"inter_broker"`
	// Outside is set only in a report to a team, where it stands for all clients that are not named (invariant 7).
	Outside bool `json:"outside_team,omitempty"`
}

// Table is the clients of one broker. The zero value is ready, and safe for concurrent use.
type Table struct {
	// LoginFailed, optional, is told of each call of [Client.FailLogin], and must not block. It is set before first use.
	LoginFailed func(id Identity, reason string)

	failedLogins, rejectedRecords atomic.Int64

	mu struct {
		sync.Mutex
		clients map[Identity]*Client
		// The clients without a connection, in the order in which they left.
		recent, recentUnauthenticated list.List
	}
}

// FailedLogins returns the total since startup.
func (t *Table) FailedLogins() int64 { return t.failedLogins.Load() }

// RejectedRecords returns the total since startup.
func (t *Table) RejectedRecords() int64 { return t.rejectedRecords.Load() }

// Connect counts a connection of a client, until Disconnect.
func (t *Table) Connect(id Identity, now time.Time) *Client {
	id.Principal = shorten(id.Principal)
	id.ClientID = shorten(id.ClientID)

	t.mu.Lock()
	defer t.mu.Unlock()
	t.expireLocked(now)
	c := t.mu.clients[id]
	if c == nil {
		if t.mu.clients == nil {
			t.mu.clients = map[Identity]*Client{}
		}
		c = &Client{table: t, id: id, firstSeen: now}
		t.mu.clients[id] = c
	}

	if c.recent != nil {
		t.recentLocked(id).Remove(c.recent)
		c.recent = nil
	}
	c.connections++
	return c
}

// Disconnect undoes Connect.
func (t *Table) Disconnect(c *Client, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.connections--
	if c.connections > 0 {
		return
	}

	// Each connection passes through such entries before it has logged in and named itself.
	if !c.worthKeeping() {
		delete(t.mu.clients, c.id)
		return
	}
	c.left = now
	c.recent = t.recentLocked(c.id).PushBack(c)
	t.expireLocked(now)
}

func (t *Table) recentLocked(id Identity) *list.List {
	if id.Unauthenticated {
		return &t.mu.recentUnauthenticated
	}
	return &t.mu.recent
}

func (t *Table) expireLocked(now time.Time) {
	t.trimLocked(&t.mu.recent, maxRecent, now)
	t.trimLocked(&t.mu.recentUnauthenticated, maxRecentUnauthenticated, now)
}

func (t *Table) trimLocked(recent *list.List, limit int, now time.Time) {
	for recent.Len() > 0 {
		oldest := recent.Front().Value.(*Client)
		if recent.Len() <= limit && now.Sub(oldest.left) < Retention {
			return
		}
		recent.Remove(oldest.recent)
		delete(t.mu.clients, oldest.id)
	}
}

// shorten bounds a client's string. The result keeps no reference to a longer one.
func shorten(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "..."
}
