package interbroker

import (
	"context"
	"slices"
	"sync"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/peer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// identifyTimeout bounds one ApiVersions request that identifies a broker.
const identifyTimeout = 5 * time.Second

// identifyWarnAttempt is the failed attempt that is logged, a few seconds after the first.
const identifyWarnAttempt = 10

// identities tracks which live brokers are Barnabas. Each is probed when it appears
// in the metadata, and again when it may be another process. One goroutine, run,
// follows the metadata; each probe has its own.
type identities struct {
	c  *Client
	mu struct {
		sync.Mutex
		known map[int32]identity // all but this broker
		v2    bool               // the last result of allServeTransactionsV2
	}
}

// identity is the result of a probe. A change of since or of the controller epoch
// repeats the probe: a new controller may have missed that a broker restarted.
type identity struct {
	since    uint64
	epoch    int32
	stop     context.CancelFunc // cancels the probe
	ours     bool
	versions *peer.Versions // nil until the broker responds
	latest   *peer.Versions // versions, or until then the result of the probe before
}

// all reports whether every live broker has identified itself as Barnabas.
func (k *identities) all() bool {
	cluster := k.c.o.Metadata.Cluster()
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(cluster.Brokers) > 0 && !slices.ContainsFunc(cluster.Brokers, func(b *metadata.Broker) bool {
		r := k.mu.known[b.ID]
		return b.ID != k.c.o.BrokerID && !(r.ours && r.since == b.Since)
	})
}

// IsBarnabas reports whether another live broker is Barnabas, if it has identified itself.
func (c *Client) IsBarnabas(id int32) (ours, known bool) {
	k := &c.identities
	k.mu.Lock()
	defer k.mu.Unlock()
	r := k.mu.known[id]
	return r.ours, r.versions != nil
}

// AllServeTransactionsV2 reports whether every live broker serves transactions v2. It
// keeps its last result while a broker is being identified, so that a restart does not
// make clients change protocols.
func (c *Client) AllServeTransactionsV2() bool {
	k := &c.identities
	cluster := c.o.Metadata.Cluster()
	k.mu.Lock()
	defer k.mu.Unlock()
	identified := len(cluster.Brokers) > 0
	for _, b := range cluster.Brokers {
		switch r := k.mu.known[b.ID]; {
		case b.ID == c.o.BrokerID:
		case r.versions == nil || r.since != b.Since:
			identified = false
		default:
			if version, _ := r.versions.Best(int16(kmsg.EndTxn), 5); version < 5 {
				k.mu.v2 = false
				return false
			}
		}
	}
	k.mu.v2 = k.mu.v2 || identified
	return k.mu.v2
}

// AnyLacksAPI reports whether another live broker has identified itself without an API.
func (c *Client) AnyLacksAPI(key int16) bool {
	k := &c.identities
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range k.mu.known {
		if r.versions != nil && !r.versions.Serves(key) {
			return true
		}
	}
	return false
}

// run follows the live brokers until ctx ends.
func (k *identities) run(ctx context.Context) {
	k.mu.Lock()
	k.mu.known = map[int32]identity{}
	k.mu.Unlock()
	var probes sync.WaitGroup
	defer probes.Wait()
	for {
		changed := k.c.o.Metadata.Changed()
		k.follow(ctx, k.c.o.Metadata.Cluster(), &probes)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// follow forgets departed brokers and probes new ones.
func (k *identities) follow(ctx context.Context, cluster *metadata.Cluster, probes *sync.WaitGroup) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, r := range k.mu.known {
		if cluster.Broker(id) == nil {
			r.stop()
			delete(k.mu.known, id)
		}
	}
	for _, broker := range cluster.Brokers {
		r, known := k.mu.known[broker.ID]
		same := known && r.since == broker.Since
		if broker.ID == k.c.o.BrokerID || same && r.epoch == cluster.ControllerEpoch {
			continue
		}
		if known {
			r.stop()
		}
		ctx, cancel := context.WithCancel(ctx)
		k.mu.known[broker.ID] = identity{
			since: broker.Since, epoch: cluster.ControllerEpoch, stop: cancel, ours: same && r.ours, latest: r.latest,
		}
		probes.Go(func() {
			defer cancel()
			k.probe(ctx, broker)
		})
	}
}

// probe retries until the broker responds.
func (k *identities) probe(ctx context.Context, broker *metadata.Broker) {
	conn := k.c.identifyConn(broker.ID, func() (string, bool) {
		e := broker.Endpoint(k.c.o.Config.Load().InterBrokerListener())
		if e == nil {
			return "", false
		}
		return hostPort(e.Host, e.Port), true
	})
	defer conn.Close()
	for attempt := 1; ctx.Err() == nil; attempt++ {
		versions, err := conn.Versions(ctx)
		if err != nil {
			if attempt == identifyWarnAttempt && ctx.Err() == nil {
				k.c.o.Logger.Warn("registered broker is unreachable; retrying", "broker", broker.ID, "err", err)
			}
			continue // conn backs off
		}
		k.record(ctx, broker.ID, versions)
		return
	}
}

// record saves the result of a probe, unless a newer probe has replaced it.
func (k *identities) record(ctx context.Context, id int32, versions *peer.Versions) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if ctx.Err() != nil {
		return
	}

	r := k.mu.known[id]
	r.ours = versions.ExtensionLevel() > 0
	r.versions = versions
	r.latest = versions
	k.mu.known[id] = r
	if k.c.o.Identified != nil {
		k.c.o.Identified(id, r.ours) // under the lock, so that the calls are in order
	}

	ibp := k.c.o.Config.Load().IBP()
	if unserved := r.listUnserved(ibp); len(unserved) > 0 {
		k.c.o.Logger.Warn("inter.broker.protocol.version is too new for another broker",
			"protocol", ibp.String(), "broker", id, "unserved_requests", unserved)
	}
}

func (c *Client) identifyConn(id int32, address func() (string, bool)) *peer.Conn {
	return c.Route().To(id, peer.Options{Address: address, ClientID: c.clientID(), Negotiate: true, Timeout: identifyTimeout})
}

// Identify reports whether the broker with these registered endpoints is Barnabas.
func (c *Client) Identify(ctx context.Context, id int32, endpoints []controller.Endpoint) (bool, error) {
	conn := c.identifyConn(id, func() (string, bool) {
		return addressIn(endpoints, c.o.Config.Load().InterBrokerListener())
	})
	defer conn.Close()
	versions, err := conn.Versions(ctx)
	return err == nil && versions.ExtensionLevel() > 0, err
}

// addressIn finds a listener's address among the endpoints of a registration.
func addressIn(endpoints []controller.Endpoint, listener string) (string, bool) {
	i := slices.IndexFunc(endpoints, func(e controller.Endpoint) bool { return e.Listener == listener })
	if i < 0 {
		return "", false
	}
	return hostPort(endpoints[i].Host, endpoints[i].Port), true
}

// RunsKafka reports whether a live broker has identified itself as something other than Barnabas.
func (c *Client) RunsKafka(id int32) bool {
	k := &c.identities
	k.mu.Lock()
	defer k.mu.Unlock()
	known := k.mu.known[id]
	return known.versions != nil && !known.ours
}

// AnyRunsKafka reports whether RunsKafka holds for any broker.
func (c *Client) AnyRunsKafka() bool {
	k := &c.identities
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, known := range k.mu.known {
		if known.versions != nil && !known.ours {
			return true
		}
	}
	return false
}
