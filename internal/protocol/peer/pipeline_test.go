package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// pipelined returns a pipeline and the broker's end of its unbuffered connection.
func pipelined(t *testing.T) (*Conn, *Pipeline, net.Conn) {
	near, far := net.Pipe()
	c := New(Options{Address: func() (string, bool) { return "broker", true }, Timeout: time.Minute,
		Dialer: Plaintext{Connect: func(context.Context, string, string) (net.Conn, error) { return near, nil }}})
	if _, err := c.Versions(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := c.Pipeline(1, 11)
	t.Cleanup(func() { c.Close(); p.Close(); far.Close() })
	return c, p, far
}

func responseFrame(id uint32, body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(4+len(body))), id), body...)
}

func emptyBody(b []byte) []byte { return b }

// The broker writes before it reads, and its responses arrive in pieces that ignore their
// boundaries, between interruptions.
func TestPipelineDeliversResponsesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p, broker := pipelined(t)
		bodies := [][]byte{[]byte("a"), bytes.Repeat([]byte("b"), 20_000), nil, []byte("d")}
		var stream []byte
		for i, body := range bodies {
			p.Send(emptyBody)
			stream = append(stream, responseFrame(uint32(i+1), body)...)
		}
		interrupted := make(chan struct{}, 1)
		go func() {
			for n := 3; len(stream) > 0; n *= 3 {
				<-interrupted
				written, _ := broker.Write(stream[:min(n, len(stream))])
				stream = stream[written:]
			}
			io.Copy(io.Discard, broker)
		}()
		interruptions := 0
		for i := 0; i < len(bodies); {
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(300+interruptions%2*1000)*time.Millisecond)
			body, err := p.Receive(ctx, time.Now().Add(700*time.Millisecond))
			cancel()
			if errors.Is(err, ErrNotYet) {
				interruptions++
				interrupted <- struct{}{}
				continue
			}
			if err != nil || !bytes.Equal(body, bodies[i]) {
				t.Fatalf("response %d: %d bytes, %v", i, len(body), err)
			}
			i++
		}
		if p.Close(); interruptions == 0 || c.nc == nil {
			t.Errorf("%d interruptions, connection %v", interruptions, c.nc)
		}
	})
}

func TestAPipelineReportsABrokenConnectionButNoInterruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, p, broker := pipelined(t)
		failures := 0
		conn.o.Cluster.Failed = func(int32) { failures++ }
		p.Send(emptyBody)

		if _, err := p.Receive(t.Context(), time.Now().Add(time.Second)); !errors.Is(err, ErrNotYet) || failures != 0 {
			t.Errorf("before the response, error = %v and failures = %d; want ErrNotYet and 0", err, failures)
		}
		broker.Close()
		if _, err := p.Receive(t.Context(), time.Now().Add(time.Second)); err == nil || failures != 1 {
			t.Errorf("after the close, error = %v and failures = %d; want an error and 1", err, failures)
		}
	})
}

func TestPipelineFailures(t *testing.T) {
	for name, c := range map[string]struct {
		stream []byte
		want   error
	}{
		"silence":              {nil, os.ErrDeadlineExceeded},
		"wrong correlation id": {responseFrame(2, nil), ErrBadResponse},
		"oversized":            {[]byte{0x7f, 0, 0, 0}, ErrBadResponse},
	} {
		synctest.Test(t, func(t *testing.T) {
			conn, p, broker := pipelined(t)
			p.Send(emptyBody)
			p.Send(emptyBody)
			go broker.Write(c.stream)
			if _, err := p.Receive(t.Context(), time.Now().Add(time.Hour)); !errors.Is(err, c.want) {
				t.Errorf("%s: Receive error = %v, want %v", name, err, c.want)
			}
			if p.Close(); conn.nc != nil {
				t.Errorf("%s: the connection was kept with requests in flight", name)
			}
		})
	}
}
