package broker

import (
	"context"
	"net"
	"runtime"
	"strconv"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/config"
	"barnabas/internal/interbroker"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/replica"
	"barnabas/internal/sys/admission"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// newPeers creates the client for requests to other brokers.
func (b *Broker) newPeers() *interbroker.Client {
	return interbroker.New(b.ctx, interbroker.Options{
		Cluster:  peer.Cluster{ID: b.info.ClusterID, Failed: func(id int32) { b.health.Recheck(id) }},
		BrokerID: b.info.ID, BrokerEpoch: b.member.Epoch, Config: b.config, Metadata: b.metadata,
		Controller: func() *controller.Controller { return b.controller },
		Identified: b.peerIdentified,
		Dialer:     b.dialerTo, Logger: b.log,
	})
}

func (b *Broker) peerIdentified(id int32, isBarnabas bool) {
	b.member.NotePeer(id, isBarnabas)
	if isBarnabas {
		b.health.Refresh() // a new cluster's first reports wait for it
	}
}

// serveLocally handles a request of this broker to itself. Unlike b.api.Local, it can be given
// to services that are constructed before b.api.
func (b *Broker) serveLocally(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	return b.api.Local(ctx, r)
}

// clientID is the client id of inter-broker requests, as in Kafka.
func (b *Broker) clientID() string { return strconv.Itoa(int(b.info.ID)) }

// dialerTo connects to a listener of other brokers, which has the security of
// this broker's listener of that name.
func (b *Broker) dialerTo(listener string) peer.Dialer {
	d := peer.Plaintext{Connect: b.dial, ReceiveBuffer: b.config.Load().Int("replica.socket.receive.buffer.bytes")}
	if b.config.Load().String("inter.broker.ip.address") != "" {
		d.Connect = func(ctx context.Context, network, address string) (net.Conn, error) {
			return b.dial(ctx, network, b.member.Resolve(ctx, address))
		}
	}
	return b.security.Dialer(listener, d, b.clientID())
}

// cluster is the cluster as replication sees it.
func (b *Broker) cluster(c *config.Broker) *replica.Cluster {
	return &replica.Cluster{
		IBP: c.IBP(), Config: b.config, Address: b.peers.Address, Peers: b.peers.Cluster(),
		Alive:   func(id int32) bool { return b.metadata.Cluster().Broker(id) != nil },
		Offline: b.metadata.Offline,
		Dialer:  b.peers.Dialer(), ClientID: "broker-" + b.clientID() + "-fetcher",
		AlterPartition: b.peers.AlterPartition, ZooKeeper: b.zk, NotifyLogDirEvent: b.member.ReportLogDirFailure,
		Cores: runtime.GOMAXPROCS(0), MemoryLimit: admission.MemoryLimit(),
	}
}
