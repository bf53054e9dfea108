package api

import (
	"math"
	"strings"
	"time"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/security/quota"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// metered wraps a handler so that requests know their sender's quotas, and the
// time in the handler counts against request_percentage.
func metered(a API) func(*Broker, *Request) {
	interBroker := len(a.Access.checks) > 0 && a.Access.checks[0].op == acl.ClusterAction
	return func(b *Broker, q *Request) {
		c := q.Conn
		// A throttled probe would let a client of the same principal get a broker demoted.
		probe := a.Key == 18 && string(q.ClientID) == wire.ProbeClientID && b.MayBeBroker(c)
		exempt := !b.Quotas.Enabled() || probe || c.local || b.fromPeer(q)
		if exempt || c.SASL != nil && !c.SASL.Authenticated() || interBroker && b.allowsClusterQuietly(q, acl.ClusterAction) {
			a.Handle(b, q)
			return
		}
		start := q.Received
		q.quotas = b.Quotas.Client(c.quota.client, c.Principal(), q.ClientID, start)
		c.quota.client, c.quota.exempt = q.quotas, false
		c.quota.reportWait(kmsg.Key(a.Key), start)
		a.Handle(b, q)
		if meter := c.quota.client.Meter(quota.Request); meter != nil && !c.quota.exempt {
			recordTime(meter, start)
		}
	}
}

// fromPeer reports whether a request is another broker's own work, such as a dead letter or a repair.
// The principal alone does not show that, because clients may share it. Nor does the handshake, which
// another cluster's link sends too.
func (b *Broker) fromPeer(q *Request) bool {
	c := q.Conn
	if !c.quota.peer || !strings.HasPrefix(q.ClientID, "broker-") {
		return false
	}
	return c.Listener == b.Config.Load().InterBrokerListener() && b.MayBeBroker(c)
}

func recordTime(meter *quota.Meter, start time.Time) {
	meter.Record(100*time.Since(start).Seconds(), start)
}

// timed makes the continuation of a request count against request_percentage.
func (q *Request) timed(f func(*Request)) func(*Request) {
	meter := q.quotas.Meter(quota.Request)
	if meter == nil {
		return f
	}
	return func(q *Request) {
		defer recordTime(meter, time.Now())
		f(q)
	}
}

// exemptFromQuotas must be called before the handler returns.
func (q *Request) exemptFromQuotas() { q.quotas, q.Conn.quota.exempt = nil, true }

// charge counts usage against a quota and throttles the sender if it is exceeded.
func (q *Request) charge(kind quota.Kind, amount int, now time.Time) {
	if meter := q.quotas.Meter(kind); meter != nil {
		q.throttleFor(meter.Record(float64(amount), now))
	}
}

func (q *Request) throttleFor(d time.Duration) {
	if d > q.Throttle {
		q.Throttle = d
		q.Conn.mute(d)
	}
}

// throttleMillis applies request_percentage and returns throttle_time_ms. Every
// response must call it, whether or not its version has the field.
func (q *Request) throttleMillis() int32 {
	if meter := q.quotas.Meter(quota.Request); meter != nil {
		delay, _ := meter.Peek(q.Received)
		q.throttleFor(delay)
	}
	return int32(q.Throttle.Milliseconds())
}

func (q *Request) setThrottle(r kmsg.Response) {
	if millis := q.throttleMillis(); millis > 0 {
		if r, ok := r.(kmsg.SetThrottleResponse); ok {
			r.SetThrottle(millis)
		}
	}
}

var errThrottled = reject(wire.ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")

// admitMutation counts created or deleted partitions (KIP-599). From version
// strictSince on, a sender that has exceeded its quota is rejected; older
// clients are only throttled.
func (q *Request) admitMutation(partitions int, strictSince int16) bool {
	meter := q.quotas.Meter(quota.Mutation)
	if meter == nil || q.Version < strictSince {
		q.charge(quota.Mutation, partitions, time.Now())
		return true
	}
	delay, ok := meter.Admit(float64(partitions), time.Now())
	if !ok {
		q.throttleFor(delay)
	}
	return ok
}

// chargeAutoCreation counts automatically created topics. Metadata itself is not
// throttled for them, as in Kafka.
func (b *Broker) chargeAutoCreation(q *Request, topics []string, codes []wire.Code) {
	meter := q.quotas.Meter(quota.Mutation)
	for i, topic := range topics {
		if meter != nil && codes[i] == wire.LeaderNotAvailable && !topicname.IsInternal(topic) {
			meter.Record(float64(b.Config.Load().Int("num.partitions")), time.Now())
		}
	}
}

// applyQuota limits the size of a consumer's fetch. If the quota is already
// exceeded the response is empty, so that reconnecting gains nothing. A
// connection that has waited out its throttle is served regardless, so that
// consumers who share a quota take turns.
func (f *fetching) applyQuota() {
	q := f.q
	if q.quotas != nil && f.fromFollower() {
		q.exemptFromQuotas()
	}
	meter := q.quotas.Meter(quota.Fetch)
	if meter == nil {
		return
	}
	delay, allowance := meter.Peek(q.Received)
	if waited := q.Conn.quota.fetchWaited.Swap(false); delay > 0 && !waited {
		f.overQuota = true
		q.throttleFor(delay)
	}
	if q.Version >= 3 { // older clients cannot progress past a truncated batch
		f.maxBytes = min(f.maxBytes, int(min(allowance+1, math.MaxInt32)))
	}
}

// chargeResponse counts the records of a fetch response.
func (f *fetching) chargeResponse() {
	q, now, bytes := f.q, f.q.Received, 0
	if q.quotas.Meter(quota.Fetch) == nil {
		return
	}
	if f.wait.parked {
		now = time.Now()
	}
	for i := range f.results {
		bytes += f.results[i].size()
	}
	q.charge(quota.Fetch, bytes, now)
	q.Conn.quota.fetchWaited.Store(q.Throttle > 0)
}
