package clientconn

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// tripsPerStep covers a few requests on three new connections in a row. With TLS and SCRAM, each takes six round trips.
	tripsPerStep = 24
	// maxRoundTrip bounds the effect of a broker that was paused during a client's only requests.
	maxRoundTrip = 1500 * time.Millisecond
)

// roundTrip is the shortest time in which a broker has responded to a Connector's clients.
// A broker that is busy or hangs does not lengthen it.
type roundTrip struct{ shortest atomic.Int64 } // zero until the first response

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (t *roundTrip) OnBrokerE2E(_ kgo.BrokerMetadata, _ int16, e kgo.BrokerE2E) {
	if e.Err() != nil || e.BytesRead == 0 {
		return
	}

	took := int64(e.DurationE2E())
	for {
		known := t.shortest.Load()
		if known != 0 && known <= took || t.shortest.CompareAndSwap(known, took) {
			return
		}
	}
}

func (t *roundTrip) networkTime() time.Duration {
	return tripsPerStep * min(time.Duration(t.shortest.Load()), maxRoundTrip)
}

// NetworkTime returns how long the network alone may take for a step of a few requests. It belongs on top of
// a short time limit, which would otherwise take a distant broker for one that is down. It is zero until
// a broker has responded, and for a client that is not of a [Connector].
func NetworkTime(k *kgo.Client) time.Duration {
	if t, ok := hookOf[*roundTrip](k); ok {
		return t.networkTime()
	}
	return 0
}

// NetworkTime is [NetworkTime] for the connector's clients.
func (c *Connector) NetworkTime() time.Duration { return c.roundTrip.networkTime() }
