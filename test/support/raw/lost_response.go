package raw

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// LostResponse ends a plaintext connection in place of the response to the first request with Key,
// which the broker has then carried out.
type LostResponse struct {
	Key         kmsg.Key
	hasHappened atomic.Bool
}

// Dial opens a connection that may be the one to lose the response.
func (l *LostResponse) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &losingConn{Conn: conn, loss: l}, nil
}

// HasHappened reports whether such a request has been sent.
func (l *LostResponse) HasHappened() bool { return l.hasHappened.Load() }

type losingConn struct {
	net.Conn
	loss          *LostResponse
	losesResponse atomic.Bool
}

func (c *losingConn) Write(frame []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(frame[4:])) == c.loss.Key && c.loss.hasHappened.CompareAndSwap(false, true) {
		c.losesResponse.Store(true)
	}
	return c.Conn.Write(frame)
}

func (c *losingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.losesResponse.Load() {
		return 0, io.EOF
	}
	return n, err
}
