package broker

import (
	"net"
	"testing"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryBrokerLearnsThatTheOthersAreBarnabas(t *testing.T) {
	c := startCluster(t, 3, nil)
	for _, b := range c.brokers {
		until(t, "the others are known", func() bool { return len(b.metadata.Cluster().Brokers) == 3 && b.peers.AllBarnabas() })
	}
	first := c.brokers[0]
	c.stop(2)
	until(t, "two are left", func() bool { return len(first.metadata.Cluster().Brokers) == 2 && first.peers.AllBarnabas() })
	c.start(2)
	until(t, "it is back", func() bool { return len(first.metadata.Cluster().Brokers) == 3 && first.peers.AllBarnabas() })
}

// A live broker whose ApiVersions response lacks the tagged field is not Barnabas
// until it says otherwise.
func TestBrokerWithoutTheTagIsNotBarnabas(t *testing.T) {
	c := startCluster(t, 1, nil)
	b := c.brokers[0]
	until(t, "alone", b.peers.AllBarnabas)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	asked := make(chan struct{}, 16)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			serveVersions(conn)
			asked <- struct{}{}
		}
	}()
	defer func() { l.Close(); <-done }()
	tell := func(port, epoch int32) {
		r := kmsg.NewPtrUpdateMetadataRequest()
		r.Version, r.ControllerID, r.ControllerEpoch = 8, 1, epoch
		for id, port := range map[int32]int32{1: 1, 2: port} {
			r.LiveBrokers = append(r.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: id, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{
				{ListenerName: "PLAINTEXT", Host: "127.0.0.1", Port: port}}})
		}
		b.metadata.Update(r)
	}
	tell(int32(l.Addr().(*net.TCPAddr).Port), 1)
	<-asked
	until(t, "the stranger is seen", func() bool { return !b.peers.AllBarnabas() && b.peers.AnyRunsKafka() })
	tell(int32(l.Addr().(*net.TCPAddr).Port), 2) // another controller: it may be another broker by now
	<-asked
	other := startCluster(t, 0, nil)
	other.keeper, other.dirs, other.ports, other.brokers = c.keeper, []string{"", t.TempDir()}, []int{0, 0}, []*Broker{nil, nil}
	other.start(1)
	defer other.stop(1)
	tell(int32(other.ports[1]), 2)
	until(t, "the broker of the id is another one", b.peers.AllBarnabas)
}

// serveVersions responds to one ApiVersions request as Kafka does.
func serveVersions(conn net.Conn) {
	defer conn.Close()
	b := make([]byte, 4096)
	n, err := conn.Read(b)
	if err != nil || n < 12 {
		return
	}
	r := kmsg.NewPtrApiVersionsResponse()
	r.Version = 3
	r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 18, MaxVersion: 4}}
	w := wire.Writer{}
	body := r.AppendTo(nil)
	w.Int32(int32(4 + len(body)))
	w.B = append(w.B, b[8:12]...) // the correlation id
	_, _ = conn.Write(append(w.B, body...))
}
