package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"barnabas/internal/java/keystore"
)

// TLS wraps a Dialer with TLS.
type TLS struct {
	Dialer Dialer
	Config *tls.Config
}

// Dial connects to host:port and performs the TLS handshake.
func (t TLS) Dial(ctx context.Context, address string) (net.Conn, error) {
	nc, err := t.Dialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		nc.Close()
		return nil, err
	}
	secure := tls.Client(nc, keystore.ForHost(t.Config, host))
	if err := secure.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, fmt.Errorf("%w: TLS to %s: %w", ErrUnsafe, address, err)
	}
	return secure, nil
}
