package api

import (
	"errors"
	"time"

	"barnabas/internal/cluster/health"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrExcluded is why a broker that is [health.Excluded] closes connections and is not ready.
var ErrExcluded = errors.New("the cluster has excluded this broker, which cannot reach ZooKeeper")

var errIsolated = errors.New("the request failed, and this broker reaches neither ZooKeeper nor another broker")

// unlessExcluded wraps a handler so that an excluded broker only tells clients where the
// others are. A closed connection is what makes every client ask another broker for metadata.
func unlessExcluded(a API) func(*Broker, *Request) {
	switch kmsg.Key(a.Key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return a.Handle
	}
	return func(b *Broker, q *Request) {
		if b.Health != nil && !q.Conn.local {
			q.connectivity = b.Health.Connectivity()
		}
		if q.connectivity == health.Excluded && !q.mayRefer() {
			q.Fail(ErrExcluded)
			return
		}
		a.Handle(b, q)
	}
}

// referralTime is how long an excluded broker responds to Metadata on one connection. If it closed
// at once, librdkafka would report all brokers as down before it has learned of the others.
const referralTime = time.Second

// mayRefer reports whether an excluded broker responds to the request.
func (q *Request) mayRefer() bool {
	if q.Key != int16(kmsg.Metadata) {
		return false
	}
	if q.Conn.referred.IsZero() {
		q.Conn.referred = q.Received
	}
	return q.Received.Sub(q.Conn.referred) < referralTime
}

// reasonToClose returns why the connection must close after the response, or nil. An isolated
// broker serves what it can, since it may be the last one. But clients retry these errors on
// the same connection, and would never learn of a new leader.
func (q *Request) reasonToClose() error {
	if q.connectivity == health.Isolated {
		for code := range q.Stats.Errors {
			switch code {
			case wire.RequestTimedOut, wire.NotEnoughReplicas, wire.NotEnoughReplicasAfterAppend,
				wire.CoordinatorLoadInProgress, wire.CoordinatorNotAvailable:
				return errIsolated
			}
		}
	}
	return nil
}

// clusterFor returns the brokers that a Metadata response lists.
func (b *Broker) clusterFor(q *Request) *metadata.Cluster {
	switch {
	case string(q.ClientID) == wire.ProbeClientID && !b.ZooKeeper.Connected():
		return &metadata.Cluster{ControllerID: -1} // an outdated list must not exclude the peer that asks
	case q.connectivity == health.Excluded:
		return b.Metadata.Cluster().Others(b.ID)
	}
	return b.Metadata.Cluster()
}
