package zookeeper

import (
	"sync/atomic"

	"barnabas/internal/sys/stats"
	"barnabas/internal/zk/jute"
)

// Counters are a client's totals over all of its sessions.
type Counters struct {
	Connects, Disconnects, Expirations, AuthFailures atomic.Int64
	// Latency is the time from queueing a request to its response.
	Latency stats.Histogram
}

// Counters returns the live counters.
func (c *Client) Counters() *Counters { return &c.counters }

// StateName returns the session's state as ZooKeeper's Java client names it.
func (c *Client) StateName() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return [...]string{connecting: "CONNECTING", connected: "CONNECTED", expired: "CLOSED", authFailed: "AUTH_FAILED"}[c.mu.state]
}

// announce counts a change of the session's state and delivers its event.
func (c *Client) announce(state jute.KeeperState) {
	switch state {
	case jute.StateSyncConnected:
		c.counters.Connects.Add(1)
	case jute.StateDisconnected:
		c.counters.Disconnects.Add(1)
	case jute.StateExpired:
		c.counters.Expirations.Add(1)
	case jute.StateAuthFailed:
		c.counters.AuthFailures.Add(1)
	}
	c.events.push(Event{Type: jute.EventNone, State: state})
}
