package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func startTLS(t *testing.T, set ...func(*Options)) (*harness, *tls.Config) {
	t.Helper()
	pem := real.PEM(t)
	c, err := config.NewBroker(map[string]string{
		"listeners": "PLAINTEXT://localhost:0,SSL://localhost:0", "ssl.keystore.type": "PEM", "ssl.keystore.location": pem.Server,
	})
	if err != nil {
		t.Fatal(err)
	}
	client, err := keystore.Files("", pem.Authority).Client()
	if err != nil {
		t.Fatal(err)
	}
	client.ServerName = "localhost"
	h := start(t, append([]func(*Options){func(o *Options) {
		o.Listeners[0].Protocol, o.Listeners[0].Security = "SSL", secured(t, c)
	}}, set...)...)
	return h, client
}

// over speaks TLS on a client's connection.
func over(c *client, config *tls.Config) *client {
	c.nc = tls.Client(c.nc, config)
	return c
}

func TestRecordsOverTLS(t *testing.T) {
	h, config := startTLS(t)
	id := h.topic("t", 1)
	c := over(h.dial(), config)
	want := records(50, gatherMaxTLS/20)
	c.produce(9, "t", 0, 1, want)
	got := do[*kmsg.FetchResponse](c, fetchRequest("t", id, 0, 0), 11).Topics[0].Partitions[0]
	if got.HighWatermark != 50 || !bytes.Contains(got.RecordBatches, want[61:]) {
		t.Errorf("%d bytes, high watermark %d", len(got.RecordBatches), got.HighWatermark)
	}
	// One waits for what the other sends.
	wait := fetchRequest("t", id, 0, 50)
	wait.MaxWaitMillis = 20_000
	waiting := over(h.dial(), config)
	corr := waiting.send(wait, 11)
	eventually(t, "the fetch waits", func() bool { return subscribers(h, "t", 0) == 1 })
	c.produce(9, "t", 0, 1, records(1, 10))
	if got, b := waiting.next(); got != corr || len(b) < 10 {
		t.Errorf("response %d has %d bytes, want response %d with at least 10", got, len(b), corr)
	}
}

func TestHandshakesThatFail(t *testing.T) {
	h, config := startTLS(t, func(o *Options) { o.Stall = 300 * time.Millisecond })
	c := h.dial()
	c.write(encode(kmsg.NewPtrApiVersionsRequest(), 0, 1))
	for {
		if _, err := c.nc.Read(make([]byte, 100)); err != nil { // an alert may come first
			break
		}
	}
	silent := h.dial() // ends after Options.Stall
	if !silent.closed() {
		t.Error("a connection without a handshake stays")
	}
	old := config.Clone()
	old.MinVersion, old.MaxVersion = tls.VersionTLS10, tls.VersionTLS11
	if err := tls.Client(h.dial().nc, old).Handshake(); err == nil || !strings.Contains(err.Error(), "protocol version not supported") {
		t.Errorf(`handshake with TLS 1.1: error = %v, want "protocol version not supported"`, err)
	}
	stranger := config.Clone()
	stranger.RootCAs = nil
	if err := tls.Client(h.dial().nc, stranger).Handshake(); err == nil || !strings.Contains(err.Error(), "failed to verify certificate") {
		t.Errorf(`handshake without the CA: error = %v, want "failed to verify certificate"`, err)
	}
	eventually(t, "all have gone", func() bool { return h.server.Connections() == 0 })
	if text := h.log.String(); !strings.Contains(text, "TLS handshake") {
		t.Errorf("the log says nothing: %s", text)
	}
}

func TestShutdownEndsHandshakes(t *testing.T) {
	h, config := startTLS(t)
	silent, open := h.dial(), over(h.dial(), config)
	do[*kmsg.ApiVersionsResponse](open, kmsg.NewPtrApiVersionsRequest(), 0)
	eventually(t, "two connections", func() bool { return h.server.Connections() == 2 })
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := h.server.Close(ctx); err != nil {
		t.Fatal(err)
	}
	for _, c := range []net.Conn{silent.nc, open.nc} {
		if _, err := c.Read(make([]byte, 1)); err == nil {
			t.Error("a read after Close succeeded, want the connection closed")
		}
	}
}

// corked collects what is written once held is set.
type corked struct {
	net.Conn
	held *bytes.Buffer
}

func (c *corked) Write(p []byte) (int, error) {
	if c.held != nil {
		return c.held.Write(p)
	}
	return c.Conn.Write(p)
}

func TestARequestThatArrivesWithTheEndOfATLSStreamIsServed(t *testing.T) {
	h, config := startTLS(t)
	config.MaxVersion = tls.VersionTLS12
	h.topic("t", 1)
	sizes := []int{10, 5000, 30_000, 100_000}
	for _, size := range sizes {
		raw := h.dial()
		socket := &corked{Conn: raw.nc}
		secure := tls.Client(socket, config)
		equal(t, "handshake", secure.Handshake(), nil)
		socket.held = new(bytes.Buffer)
		_, err := secure.Write(encode(produceRequest("t", 0, 0, set(record.None, strings.Repeat("v", size))), 8, 1))
		equal(t, "write", err, nil)
		equal(t, "close_notify", secure.CloseWrite(), nil)
		raw.nc.SetWriteDeadline(time.Time{})
		raw.write(socket.held.Bytes())
	}
	log := h.broker.Replicas.Partition(wire.TopicPartition{Topic: "t"}).Log()
	eventually(t, "all are appended", func() bool { return log.EndOffset() == int64(len(sizes)) })
}
