package interbroker

import (
	"context"
	"slices"
	"sync"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/peer"
)

// kinTimeout bounds one question to a broker whether it is Barnabas.
const kinTimeout = 5 * time.Second

// kinWarnAttempt is the failed attempt that is logged, a few seconds after the first.
const kinWarnAttempt = 10

// kin knows which of the live brokers are Barnabas: each is asked when
// UpdateMetadata tells of it, and again when it may be another process. One
// goroutine, run, follows the metadata; each question has one of its own.
type kin struct {
	c  *Client
	mu struct {
		sync.Mutex
		known map[int32]relation // all but this broker
	}
}

// relation is what is known of a broker. Since and the controller's epoch tell
// whether to ask again: a new controller may have missed that a broker went.
type relation struct {
	since uint64
	epoch int32
	stop  context.CancelFunc // of the question
	ours  bool
}

// all tells whether every live broker has said that it is Barnabas.
func (k *kin) all() bool {
	cluster := k.c.o.Metadata.Cluster()
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(cluster.Brokers) > 0 && !slices.ContainsFunc(cluster.Brokers, func(b *metadata.Broker) bool {
		r := k.mu.known[b.ID]
		return b.ID != k.c.o.BrokerID && !(r.ours && r.since == b.Since)
	})
}

// run follows the live brokers until ctx ends.
func (k *kin) run(ctx context.Context) {
	k.mu.Lock()
	k.mu.known = map[int32]relation{}
	k.mu.Unlock()
	var asking sync.WaitGroup
	defer asking.Wait()
	for {
		changed := k.c.o.Metadata.Changed()
		k.follow(ctx, k.c.o.Metadata.Cluster(), &asking)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// follow forgets who is gone and asks who is new.
func (k *kin) follow(ctx context.Context, cluster *metadata.Cluster, asking *sync.WaitGroup) {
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
		k.mu.known[broker.ID] = relation{since: broker.Since, epoch: cluster.ControllerEpoch, stop: cancel, ours: same && r.ours}
		asking.Go(func() {
			defer cancel()
			k.ask(ctx, broker)
		})
	}
}

// ask asks a broker until it answers.
func (k *kin) ask(ctx context.Context, broker *metadata.Broker) {
	conn := k.c.kinConn(func() (string, bool) {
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
			if attempt == kinWarnAttempt && ctx.Err() == nil {
				k.c.o.Logger.Warn("registered broker is unreachable; retrying", "broker", broker.ID, "err", err)
			}
			continue // after a pause, which conn makes
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		if r := k.mu.known[broker.ID]; ctx.Err() == nil { // or the question was asked anew
			r.ours = versions.ExtensionLevel() > 0
			k.mu.known[broker.ID] = r
		}
		return
	}
}

func (c *Client) kinConn(address func() (string, bool)) *peer.Conn {
	return peer.New(peer.Options{Address: address, ClientID: c.clientID(), Negotiate: true, Timeout: kinTimeout, Dialer: c.Dialer()})
}

// Identify asks for the controller whether a broker is Barnabas, by the
// endpoints of its registration.
func (c *Client) Identify(ctx context.Context, endpoints []controller.Endpoint) (bool, error) {
	conn := c.kinConn(func() (string, bool) { return addressIn(endpoints, controlListener(c.o.Config.Load())) })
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
