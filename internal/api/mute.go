package api

import (
	"sync/atomic"
	"time"

	"barnabas/internal/security/quota"
)

// A client that exceeds a quota gets its response at once, with throttle_time_ms
// if the version has that field. The server then reads nothing from the
// connection for that long (KIP-219).

// connQuota is the quota state of a connection.
type connQuota struct {
	// Owned by the reading goroutine.
	client *quota.Client // of the last request
	exempt bool          // the running handler has called exemptFromQuotas

	mutedUntil  atomic.Pointer[time.Time] // nil if not muted
	fetchWaited atomic.Bool               // the last fetch was throttled
}

// Muted returns how long the server must wait before it reads another request.
func (c *Conn) Muted() time.Duration {
	until := c.quota.mutedUntil.Load()
	if until == nil {
		return 0
	}
	left := time.Until(*until)
	if left <= 0 {
		c.quota.mutedUntil.CompareAndSwap(until, nil)
	}
	return max(0, left)
}

func (c *Conn) mute(d time.Duration) {
	until := time.Now().Add(d)
	for {
		old := c.quota.mutedUntil.Load()
		if old != nil && old.After(until) || c.quota.mutedUntil.CompareAndSwap(old, &until) {
			return
		}
	}
}
