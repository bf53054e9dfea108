package server

import (
	"context"
	"encoding/binary"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// startSASL starts a broker whose only listener has PLAIN; a failure waits for
// delay.
func startSASL(t *testing.T, delay time.Duration, set ...func(*Options)) *harness {
	t.Helper()
	c, err := config.NewBroker(map[string]string{
		"listeners": "PLAINTEXT://localhost:0,SASL_PLAINTEXT://localhost:0",
		"broker.id": "1", "zookeeper.connect": "unused:1", "sasl.enabled.mechanisms": "PLAIN", "sasl.server.max.receive.size": "1000",
		"connection.failed.authentication.delay.ms": strconv.FormatInt(delay.Milliseconds(), 10),
		"plain.sasl.jaas.config":                    `PlainLoginModule required user_alice="secret";`,
	})
	if err != nil {
		t.Fatal(err)
	}
	l := secured(t, c)
	return start(t, func(o *Options) {
		o.Listeners[0].Protocol, o.Listeners[0].Security = "SASL_PLAINTEXT", l
		o.Broker.Config = config.NewDynamic(c)
		for _, f := range set {
			f(o)
		}
	})
}

// secured returns the security of the second listener of c.
func secured(t *testing.T, c *config.Broker) *security.Listener {
	t.Helper()
	m := security.NewManager(security.Options{})
	if err := m.Update(c); err != nil {
		t.Fatal(err)
	}
	return m.Listener(c.Listeners()[1].Name)
}

func saslToken(password string) *kmsg.SASLAuthenticateRequest {
	r := kmsg.NewPtrSASLAuthenticateRequest()
	r.SASLAuthBytes = []byte("\x00alice\x00" + password)
	return r
}

func (c *client) shake(version int16) {
	c.tb.Helper()
	r := kmsg.NewPtrSASLHandshakeRequest()
	r.Mechanism = "PLAIN"
	if response := do[*kmsg.SASLHandshakeResponse](c, r, version); response.ErrorCode != 0 {
		c.tb.Fatalf("SASL handshake response = %+v, want no error", response)
	}
}

func TestSASLRequestsInOneWrite(t *testing.T) {
	h := startSASL(t, 0)
	h.topic("t", 1)
	c := h.dial()
	r := kmsg.NewPtrSASLHandshakeRequest()
	r.Mechanism = "PLAIN"
	all := encode(r, 1, 1)
	all = append(all, encode(saslToken("secret"), 2, 2)...)
	c.corr = 3
	c.write(append(all, encode(produceRequest("t", 0, 1, records(1, 2000)), 9, 3)...)) // larger than a token may be
	for want := range int32(3) {
		if corr, _ := c.next(); corr != want+1 {
			t.Fatalf("response to %d, want %d", corr, want+1)
		}
	}

	c = h.dial()
	c.shake(0)
	bare := append(binary.BigEndian.AppendUint32(nil, 13), "\x00alice\x00secret"...)
	c.write(append(bare, encode(kmsg.NewPtrApiVersionsRequest(), 0, 7)...))
	if b, err := c.read(); err != nil || len(b) != 0 {
		t.Fatalf("response to the bare token = %x, %v; want an empty frame", b, err)
	}
	if corr, _ := c.next(); corr != 7 {
		t.Fatalf("correlation id = %d, want 7", corr)
	}
}

func TestNothingIsReadAfterAFailedAuthentication(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second} {
		h := startSASL(t, delay)
		c := h.dial()
		c.shake(1)
		began := time.Now()
		c.write(append(encode(saslToken("wrong"), 1, 2), encode(saslToken("secret"), 1, 3)...))
		corr, b := c.next()
		if response := decode(t, saslToken(""), 1, b).(*kmsg.SASLAuthenticateResponse); corr != 2 || response.ErrorCode != 58 || time.Since(began) < delay {
			t.Errorf("response %d = %+v after %v, want response 2 with SASL_AUTHENTICATION_FAILED after at least %v", corr, response, time.Since(began), delay)
		}
		if !c.closed() {
			t.Error("a second token was taken")
		}
		eventually(t, "the connection has gone", func() bool { return h.server.Connections() == 0 })
		if text := h.log.String(); !strings.Contains(text, "Invalid username or password") || strings.Contains(text, "wrong") {
			t.Errorf("the log does not say why, or too much: %s", text)
		}
	}
}

func TestShutdownEndsTheDelayOfAFailure(t *testing.T) {
	h := startSASL(t, 100*time.Second)
	for _, version := range []int16{0, 1} {
		c := h.dial()
		c.shake(version)
		if version == 0 {
			c.write(append(binary.BigEndian.AppendUint32(nil, 0), 0, 0, 0, 0)) // an empty token, and a second
		} else {
			c.send(saslToken("wrong"), 1)
		}
	}
	eventually(t, "both have failed", func() bool { return unresponseed(h) == 2 })
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := h.server.Close(ctx); err != nil {
		t.Fatal(err)
	}
}

func unresponseed(h *harness) (n int) {
	h.server.mu.Lock()
	defer h.server.mu.Unlock()
	for c := range h.server.mu.conns {
		c.mu.Lock()
		n += c.mu.n
		c.mu.Unlock()
	}
	return n
}

func TestFramesAreSmallBeforeAuthentication(t *testing.T) {
	h := startSASL(t, 0)
	for _, version := range []int16{-1, 0, 1} {
		c := h.dial()
		if version >= 0 {
			c.shake(version)
		}
		c.write(binary.BigEndian.AppendUint32(nil, 1001))
		if !c.closed() {
			t.Errorf("after handshake v%d a frame of 1001 bytes was taken", version)
		}
	}
}

func TestUnauthenticatedConnectionsTimeOut(t *testing.T) {
	h := startSASL(t, 0, func(o *Options) { o.Stall = 2 * time.Second })
	authenticated := h.dial()
	authenticated.shake(1)
	if r := do[*kmsg.SASLAuthenticateResponse](authenticated, saslToken("secret"), 2); r.ErrorMessage == nil || *r.ErrorMessage != "" {
		t.Errorf("success must have an empty error message: %+v", r)
	}
	silent, halfway := h.dial(), h.dial()
	halfway.shake(1)
	for _, c := range []*client{silent, halfway} {
		c.nc.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := c.nc.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the connection stayed open: %v", err)
		}
	}
	do[*kmsg.ApiVersionsResponse](authenticated, kmsg.NewPtrApiVersionsRequest(), 0)
}
