package api

import (
	"sync/atomic"
	"time"

	"barnabas/internal/security/quota"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client that exceeds a quota gets its response at once, with throttle_time_ms
// if the version has that field. The server then reads nothing from the
// connection for that long (KIP-219).

// connQuota is the quota state of a connection.
type connQuota struct {
	// Owned by the reading goroutine.
	client *quota.Client // of the last request
	exempt bool          // the running handler has called exemptFromQuotas
	peer   bool          // the connection has sent a broker's handshake

	mutedUntil  atomic.Pointer[time.Time] // nil if not muted
	mutedLast   atomic.Pointer[time.Time] // the end of the last throttle, until reportWait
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
	c.quota.mutedLast.Store(&until)
	for {
		old := c.quota.mutedUntil.Load()
		if old != nil && old.After(until) || c.quota.mutedUntil.CompareAndSwap(old, &until) {
			return
		}
	}
}

// reportWait tells the byte quotas of a client that it has waited out a throttle.
func (c *connQuota) reportWait(request kmsg.Key, now time.Time) {
	// Another request, such as for metadata, may be the last of a client that disconnected while it was muted.
	if request != kmsg.Produce && request != kmsg.Fetch && request != kmsg.ShareFetch {
		return
	}

	until := c.mutedLast.Load()
	if until == nil || until.After(now) || !c.mutedLast.CompareAndSwap(until, nil) {
		return
	}
	for _, kind := range []quota.Kind{quota.Produce, quota.Fetch} {
		if meter := c.client.Meter(kind); meter != nil {
			meter.Waited(*until)
		}
	}
}
