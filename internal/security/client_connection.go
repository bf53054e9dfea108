package security

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
)

const tlsDialTimeout = 10 * time.Second

// DialFunc opens a connection, as net.Dialer.DialContext does.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Protection is what a client's security.protocol asks for.
type Protection struct {
	Protocol  string // in upper case; empty if the property is not set
	TLS, SASL bool
}

// IsClientProperty reports whether a name is among those that [Client] reads for brokers.
func IsClientProperty(name string) bool {
	return strings.HasPrefix(name, "sasl.") || strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "security.")
}

// Protection reads security.protocol.
func (c Client) Protection() (Protection, error) {
	name := strings.ToUpper(c.text("security.protocol"))
	if name == "" {
		return Protection{}, nil
	}
	protocol, known := config.ParseProtocol(name)
	if !known {
		return Protection{}, fmt.Errorf("security.protocol=%s: expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", name)
	}
	return Protection{Protocol: name, TLS: usesTLS(protocol), SASL: usesSASL(protocol)}, nil
}

// TLSDialer adds the TLS of ssl.* to the connections of connect, or to TCP if that is nil. The
// certificate must be for the address that was asked for, wherever connect leads.
func (c Client) TLSDialer(connect DialFunc) (DialFunc, error) {
	current, err := c.FollowTLS()
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, tlsDialTimeout)
		defer cancel()
		return peer.TLS{Dialer: peer.Plaintext{Connect: connect}, Config: current()}.Dial(ctx, address)
	}, nil
}
