package cli

import (
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// reach is a kgo hook that tells a failure of the bootstrap server from that of a
// broker which the cluster has advertised.
type reach struct {
	failed atomic.Pointer[kgo.BrokerMetadata] // the last advertised broker that did not respond
	ids    sync.Map                           // of the advertised brokers that were dialed, by address
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (r *reach) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if isSeed := broker.NodeID < 0; isSeed {
		return
	}

	r.ids.Store(net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))), broker.NodeID)
	if err != nil {
		r.failed.Store(&broker)
	}
}

// name returns how a message calls the broker at an address.
func (r *reach) name(address string) string {
	if id, ok := r.ids.Load(address); ok {
		return fmt.Sprintf("broker %d at %s", id, address)
	}
	return "the broker at " + address
}

// hint returns advice for a connection error, or "" if no advertised broker has failed.
func (r *reach) hint() string {
	broker := r.failed.Load()
	if broker == nil {
		return ""
	}
	return fmt.Sprintf("The cluster has responded, but broker %d does not at %s. Either it is down, or that address "+
		"in advertised.listeners is for another network: inside a container, use the port of the internal listener.",
		broker.NodeID, net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))))
}
