package client

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func producerWith(t *testing.T, broker, lines string, native ...kgo.Opt) (*Producer, error) {
	props, err := ReadProperties(strings.NewReader(lines))
	if err != nil {
		t.Fatal(err)
	}
	p, err := NewProducer(Brokers(broker), ProducerProperties(props), Native(native...))
	if err == nil {
		t.Cleanup(func() { _ = p.Close(context.Background()) })
	}
	return p, err
}

func TestNothingGoesOutInClearWhenTLSIsAskedFor(t *testing.T) {
	const missingStore = "security.protocol=SSL\nssl.truststore.location=missing.jks"
	for name, c := range map[string]struct {
		lines  string
		native kgo.Opt
	}{
		"properties":   {"security.protocol = ssl ", kgo.ClientID("any")},
		"plain dialer": {"security.protocol=SSL", kgo.Dialer(new(net.Dialer).DialContext)},
		"TLS dialer":   {missingStore, kgo.Dialer(new(tls.Dialer).DialContext)},
		"TLS config":   {missingStore, kgo.DialTLS()},
	} {
		t.Run(name, func(t *testing.T) {
			var pinging sync.WaitGroup
			defer pinging.Wait()
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer listener.Close()
			p, err := producerWith(t, listener.Addr().String(), c.lines, c.native)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			pinging.Go(func() { _ = p.kafka.Ping(ctx) })
			conn, err := listener.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			const tlsHandshake = 0x16
			var first [1]byte
			if _, err := io.ReadFull(conn, first[:]); err != nil || first[0] != tlsHandshake {
				t.Errorf("the connection begins with %#x: %v", first, err)
			}
		})
	}
}

func TestProtectionThatCannotBeAppliedIsRejected(t *testing.T) {
	for lines, cause := range map[string]string{
		"security.protocol=TLS": "expected PLAINTEXT, SSL",
		"security.protocol=SSL\nssl.truststore.location=missing.jks": "missing.jks",
		"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN":     "sasl.jaas.config",
	} {
		for _, native := range [][]kgo.Opt{nil, {kgo.ClientID("any")}} {
			_, err := producerWith(t, "127.0.0.1:1", lines, native...)
			if !errors.Is(err, ErrOption) || !strings.Contains(err.Error(), cause) {
				t.Errorf("producer with %q: error = %v, want ErrOption that names %q", lines, err, cause)
			}
		}
	}
	if _, err := producerWith(t, "127.0.0.1:1", "ssl.truststore.location=missing.jks\nsasl.mechanism=OTHER"); err != nil {
		t.Errorf("properties that the protocol does not use: %v", err)
	}
}

func TestANativeLoginTakesPrecedence(t *testing.T) {
	const plain = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	const login = `sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";`
	for _, lines := range []string{plain, plain + login} {
		p, err := producerWith(t, "127.0.0.1:1", lines, kgo.SASL(scram.Auth{User: "c", Pass: "d"}.AsSha512Mechanism()))
		if err != nil {
			t.Fatal(err)
		}
		if first := p.kafka.OptValue(kgo.SASL).([]sasl.Mechanism)[0].Name(); first != "SCRAM-SHA-512" {
			t.Errorf("first mechanism with %q = %s, want SCRAM-SHA-512", lines, first)
		}
	}
}

func TestAConsumerPicksAListenerOfItsProtocol(t *testing.T) {
	broker := znode.Broker{Host: "b", Port: 2, Endpoints: []znode.Endpoint{
		{Protocol: "SSL", Host: "b", Port: 1},
		{Protocol: "PLAINTEXT", Host: "b", Port: 2},
		{Protocol: "SASL_SSL", Host: "b", Port: 3},
	}}
	for protocol, want := range map[string]string{"": "b:2", "SSL": "b:1", "SASL_SSL": "b:3", "SASL_PLAINTEXT": "b:2"} {
		if got := brokerAddress(broker, protocol); got != want {
			t.Errorf("%q connects to %s, not %s", protocol, got, want)
		}
	}
}
