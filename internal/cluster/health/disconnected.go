package health

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Connectivity returns this broker's connectivity. It is cheap enough for every request.
func (m *Monitor) Connectivity() Connectivity {
	s := Connectivity(m.connectivity.Load())
	if s != Connected && m.o.ZooKeeper.Connected() {
		return Connected // at once, since the controller's requests will follow
	}
	return s
}

// connectivityLoop turns to the peers whenever ZooKeeper has been unreachable for a timeout.
func (m *Monitor) connectivityLoop(ctx context.Context, ticked <-chan struct{}) {
	for missed := 0; await(ctx, ticked); {
		if missed++; m.o.ZooKeeper.Connected() {
			missed = 0
		} else if missed >= ticksPerTimeout {
			m.askPeersUntilConnected(ctx)
			missed = 0
		}
	}
}

// askPeersUntilConnected learns from the peers what the controller has decided about this broker. It also
// asks the peers that have left, since it would not hear of their return.
func (m *Monitor) askPeersUntilConnected(ctx context.Context) {
	defer m.connectivity.Store(int32(Connected))
	var conns []*peer.Conn
	for _, b := range m.o.Metadata.Cluster().Others(m.o.BrokerID).Brokers {
		e := b.Endpoint(m.o.Listeners[0])
		if e == nil {
			continue
		}
		conn := m.route(e.Listener).To(b.ID, peer.Options{
			Address:  peer.FixedAddress(net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))),
			ClientID: wire.ProbeClientID, Timeout: ticksPerTimeout * m.interval, MaxPause: m.interval,
		})
		defer conn.Close()
		conns = append(conns, conn)
	}

	disconnected := func() bool { return ctx.Err() == nil && !m.o.ZooKeeper.Connected() }
	for disconnected() {
		replies := make([]reply, len(conns))
		var asking sync.WaitGroup
		for i, conn := range conns {
			asking.Go(func() { replies[i] = m.ask(ctx, conn) })
		}
		asking.Wait()

		before := Connectivity(m.connectivity.Load())
		now := before.next(replies, m.o.Witnessed && m.unanswered.Load() >= ticksPerTimeout)
		if now != before && disconnected() {
			m.connectivity.Store(int32(now))
			m.o.Logger.Warn("ZooKeeper is unreachable", "standing", now.String(), "serving", now != Excluded)
		}
		await(ctx, time.After(2*m.interval))
	}
}

// ask requests the live brokers, which needs no authorization and works with Kafka too.
func (m *Monitor) ask(ctx context.Context, conn *peer.Conn) reply {
	response, err := conn.Request(ctx, &kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{}})
	if isTLSAlert(err) {
		return rejectsUs
	} else if err != nil {
		return noReply
	}
	brokers := response.(*kmsg.MetadataResponse).Brokers
	switch {
	case len(brokers) == 0:
		return doesNotKnow
	case slices.ContainsFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == m.o.BrokerID }):
		return listsUs
	}
	return omitsUs
}
