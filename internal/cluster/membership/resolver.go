package membership

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"barnabas/internal/zk/znode"
)

// resolveTimeout bounds what a slow ZooKeeper adds to a connection between brokers.
const resolveTimeout = 250 * time.Millisecond

// resolved maps the advertised addresses of brokers to those with their inter.broker.ip.address,
// as last read. Each map is immutable.
type resolved = atomic.Pointer[map[string]string]

// Resolve replaces the host of a broker's advertised address with the IP address in its registration,
// if it has one. A restarted pod keeps its name, which DNS caches still resolve to its old address.
// A stale result costs one attempt, since the connection verifies whom it has reached.
func (m *Member) Resolve(ctx context.Context, address string) string {
	if m.zk.Connected() {
		if addresses, err := m.readIPAddresses(ctx); err == nil {
			m.resolved.Store(&addresses)
		}
	}
	if known := m.resolved.Load(); known != nil && (*known)[address] != "" {
		return (*known)[address]
	}
	return address
}

func (m *Member) readIPAddresses(ctx context.Context) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	ids, _, err := m.zk.Children(ctx, znode.BrokerIDs)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, id := range ids {
		paths = append(paths, znode.BrokerIDs+"/"+id)
	}
	nodes, err := m.zk.GetMany(ctx, paths, false)
	if err != nil {
		return nil, err
	}
	addresses := map[string]string{}
	for _, node := range nodes {
		broker, err := znode.DecodeBroker(node.Data)
		if err != nil || broker.IPAddress == "" {
			continue
		}
		for _, e := range broker.Endpoints {
			port := strconv.Itoa(int(e.Port))
			addresses[net.JoinHostPort(e.Host, port)] = net.JoinHostPort(broker.IPAddress, port)
		}
	}
	return addresses, nil
}
