package simulation

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// meter counts what crosses a network. network.mu guards it, and its taps.
type meter struct{ traffic traffic }

// traffic is what has been sent, by kind of request.
type traffic map[requestKind]volume

type volume struct{ requests, bytes int } // bytes include the responses

type requestKind struct {
	protocol protocol
	code     int32 // Kafka's API key, or ZooKeeper's operation
	// periodic requests are sent whatever happens: probes, the fetches of followers, and pings.
	periodic   bool
	fromBroker bool
}

type protocol int

const (
	kafkaProtocol protocol = iota
	zookeeperProtocol
	httpProtocol
)

const (
	metricsPort = 9404
	uiPort      = 8080
)

func (k requestKind) String() string {
	name := "HTTP"
	switch k.protocol {
	case kafkaProtocol:
		name = kmsg.NameForKey(int16(k.code))
	case zookeeperProtocol:
		name = fmt.Sprint("ZooKeeper ", jute.Op(k.code))
	}
	if k.fromBroker {
		return name + " from brokers"
	}
	return name
}

func (t traffic) String() string {
	kinds := slices.SortedFunc(maps.Keys(t), func(a, b requestKind) int { return t[b].bytes - t[a].bytes })
	var parts []string
	for _, kind := range kinds {
		parts = append(parts, fmt.Sprintf("%d %v (%d B)", t[kind].requests, kind, t[kind].bytes))
	}
	return strings.Join(parts, ", ")
}

// takeTraffic returns what has been sent since the last call.
func (n *network) takeTraffic() traffic {
	n.mu.Lock()
	defer n.mu.Unlock()
	taken := n.meter.traffic
	n.meter.traffic = traffic{}
	return taken
}

// tap finds the requests in one connection. A response counts for the latest request.
type tap struct {
	meter  *meter
	client *conn
	latest requestKind
	unread []byte // the start of a request
	begun  bool   // a request has been seen
}

// newTap returns nil if m is nil.
func (m *meter) newTap(client *conn) *tap {
	if m == nil {
		return nil
	}

	t := &tap{meter: m, client: client}
	t.latest.fromBroker = client.e.host < zookeeperHost
	switch server := client.peer; {
	case server.e.host == zookeeperHost:
		t.latest.protocol = zookeeperProtocol
	case server.addr.Port == metricsPort || server.addr.Port == uiPort:
		t.latest.protocol = httpProtocol
	}
	return t
}

// countLocked counts a write to either end. t may be nil.
func (t *tap) countLocked(writer *conn, data []byte) {
	if t == nil {
		return
	}
	if writer != t.client || t.latest.protocol == httpProtocol {
		t.add(0, len(data))
		return
	}

	// Kafka and ZooKeeper both put the length before each request.
	if len(t.unread) > 0 {
		data = append(t.unread, data...)
	}
	for len(data) >= 4 {
		size := 4 + int(binary.BigEndian.Uint32(data))
		if len(data) < size {
			break
		}
		t.classify(data[4:size])
		t.add(1, size)
		data = data[size:]
	}
	t.unread = slices.Clone(data)
}

func (t *tap) classify(request []byte) {
	kind, first := &t.latest, !t.begun
	t.begun = true

	switch {
	case kind.protocol == kafkaProtocol:
		kind.code = int32(binary.BigEndian.Uint16(request))
		clientID := request[10:][:max(0, int16(binary.BigEndian.Uint16(request[8:])))]
		kind.periodic = string(clientID) == wire.ProbeClientID || kind.fromBroker && kmsg.Key(kind.code) == kmsg.Fetch
	case first: // the handshake has no header
		kind.code = int32(jute.OpCreateSession)
	default:
		kind.code = int32(binary.BigEndian.Uint32(request[4:]))
		kind.periodic = jute.Op(kind.code) == jute.OpPing
	}
}

func (t *tap) add(requests, bytes int) {
	sum := t.meter.traffic[t.latest]
	t.meter.traffic[t.latest] = volume{sum.requests + requests, sum.bytes + bytes}
}
