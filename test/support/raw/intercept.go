package raw

import (
	"context"
	"encoding/binary"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Intercept makes a plaintext client call before ahead of each request, with the API key and the
// request's bytes. before may block, and an error from it fails the connection. Calls can be concurrent.
func Intercept(before func(key kmsg.Key, frame []byte) error) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &interceptedConn{conn, before}, nil
	})
}

// InterceptBrokers is Intercept for a client whose brokers are all served at one address. before also gets
// the address that the client has asked for, and so can fail one broker.
func InterceptBrokers(address string, before func(broker string, key kmsg.Key, frame []byte) error) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, broker string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &interceptedConn{conn, func(key kmsg.Key, frame []byte) error { return before(broker, key, frame) }}, nil
	})
}

type interceptedConn struct {
	net.Conn
	before func(key kmsg.Key, frame []byte) error
}

// Write relies on franz-go to write each request at once.
func (c *interceptedConn) Write(frame []byte) (int, error) {
	key := kmsg.Key(binary.BigEndian.Uint16(frame[4:]))
	if err := c.before(key, frame); err != nil {
		return 0, err
	}
	return c.Conn.Write(frame)
}
