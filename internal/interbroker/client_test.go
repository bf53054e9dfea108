package interbroker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// failingDialer is a listener's name. It opens nothing, and its error says what was dialed.
type failingDialer string

func (d failingDialer) Dial(_ context.Context, address string) (net.Conn, error) {
	return nil, fmt.Errorf("dialed %s://%s", d, address)
}

// newTestClient returns the client of broker 1, which knows of broker 2.
func newTestClient(t *testing.T) *Client {
	conf, err := config.NewBroker(map[string]string{
		"zookeeper.connect":              "localhost:2181",
		"listeners":                      "DATA://localhost:9092,CONTROL://localhost:9093",
		"listener.security.protocol.map": "DATA:PLAINTEXT,CONTROL:PLAINTEXT",
		"inter.broker.listener.name":     "DATA",
		"control.plane.listener.name":    "CONTROL",
		"request.timeout.ms":             "7000",
	})
	if err != nil {
		t.Fatal(err)
	}
	cache := metadata.New()
	cache.Update(&kmsg.UpdateMetadataRequest{Version: 8, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{
		ID: 2,
		Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{
			{ListenerName: "DATA", Host: "two", Port: 9092},
			{ListenerName: "CONTROL", Host: "two", Port: 9093},
		},
	}}})
	c := New(t.Context(), Options{
		BrokerID: 1,
		Config:   config.NewDynamic(conf),
		Metadata: cache,
		Dialer:   func(listener string) peer.Dialer { return failingDialer(listener) },
	})
	t.Cleanup(c.Close)
	return c
}

func TestOnlyRequestsForThisBrokerAreServedLocally(t *testing.T) {
	pool := newTestClient(t).NewPool("test")
	defer pool.Close()
	send := pool.OrLocal(func(context.Context, kmsg.Request) (kmsg.Response, error) {
		return nil, errors.New("served locally")
	})
	for broker, want := range map[int32]string{1: "served locally", 2: "dialed DATA://two:9092"} {
		_, err := send(t.Context(), broker, &kmsg.MetadataRequest{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("broker %d: %v, want %s", broker, err, want)
		}
	}
}

func TestControlConnectionsUseTheControlPlaneListener(t *testing.T) {
	conn := newTestClient(t).controlConn(2, peer.Options{})
	defer conn.Close()
	const want = "dialed CONTROL://two:9093"
	_, err := conn.Request(t.Context(), &kmsg.MetadataRequest{})
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("request error = %v, want it to contain %q", err, want)
	}
}

func TestAPurposeGetsItsClientIDAndTheRequestTimeout(t *testing.T) {
	o := newTestClient(t).optionsFor("backup")
	if o.ClientID != "broker-1-backup" || o.Timeout != 7*time.Second {
		t.Errorf("client id %q, timeout %v", o.ClientID, o.Timeout)
	}
}
