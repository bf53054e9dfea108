package server

import (
	"time"

	"barnabas/internal/api"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Phase is a part of a request's life, as in Kafka's RequestMetrics.
type Phase int

// The phases. Total is the sum of those before it.
const (
	RequestQueue  Phase = iota // waiting for memory (queued.max.request.bytes)
	Local                      // in the handler
	Remote                     // waiting for replication, records, other members or ZooKeeper
	ResponseQueue              // waiting for earlier responses on the connection
	ResponseSend
	Total
	Throttle // how long a quota mutes the client afterwards
	phases
)

// timing holds when each phase of a request ended, relative to Received. A phase
// that was skipped stays zero, which saves reading the clock.
type timing [Total]time.Duration

// mark ends a phase.
func (r *request) mark(p Phase) {
	if r.s.timed {
		r.ended[p] = time.Since(r.Received)
	}
}

func (t *timing) durations() (d [phases]time.Duration) {
	for p, ended := range t {
		d[p] = max(0, ended-d[Total])
		d[Total] += d[p]
	}
	return d
}

// observe passes a request whose response has been sent or dropped to the metrics and the slow request
// log, if they are enabled. It skips bare SASL tokens.
func (c *conn) observe(r *request) {
	if !c.s.timed || r.api == api.SASLToken {
		return
	}
	r.mark(ResponseSend)
	d := r.ended.durations()
	d[Throttle] = r.Throttle
	if c.s.o.Metrics {
		c.s.counters.countRequest(r, &d, c.software.Load())
	}
	if limit := c.s.o.SlowRequest; limit > 0 && d[Total] >= limit {
		c.logIfSlow(r, &d)
	}
}

// logIfSlow logs a request that took at least Options.SlowRequest. It does not count the waits that
// clients ask for in Fetch, JoinGroup and SyncGroup, nor any time queued behind earlier responses,
// which may be such waits.
func (c *conn) logIfSlow(r *request, d *[phases]time.Duration) {
	took := d[Total] - d[ResponseQueue]
	switch kmsg.Key(r.Key) {
	case kmsg.Fetch, kmsg.JoinGroup, kmsg.SyncGroup:
		took -= d[Remote]
	}
	if took < c.s.o.SlowRequest {
		return
	}
	c.s.warn("slow "+r.api.Name, "slow request", "api", r.api.Name, "version", r.Version,
		"client", c.info.RemoteAddr, "client_id", r.ClientID, "principal", c.info.Principal(), "total", d[Total],
		"request_queue", d[RequestQueue], "local", d[Local], "remote", d[Remote], "response_queue", d[ResponseQueue], "response_send", d[ResponseSend])
}
