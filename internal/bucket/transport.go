package bucket

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// stallTimeout fails a connection on which no byte moves. A deadline for the
	// whole request would make a large transfer on a slow link start over forever.
	stallTimeout = time.Minute
	dialTimeout  = 10 * time.Second
	// attempts is low because callers retry, and report a failing store meanwhile.
	attempts = 3
	// idleConnections covers concurrent transfers, each of which would otherwise pay for a new handshake.
	idleConnections = 256
)

// newTransport returns the connections to a server of any kind. With nil roots it trusts the system's CAs.
func newTransport(roots *x509.CertPool) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	if roots != nil {
		transport.TLSClientConfig.RootCAs = roots
	}

	transport.MaxIdleConnsPerHost = idleConnections
	transport.IdleConnTimeout = stallTimeout / 2
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return deadlineConn{conn}, nil
	}
	return transport, nil
}

// deadlineConn extends both deadlines on every call, since net/http already
// waits for the response while it sends a body.
type deadlineConn struct{ net.Conn }

func (c deadlineConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // fails only if Read does
	return c.Conn.Read(p)
}

func (c deadlineConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // fails only if Write does
	return c.Conn.Write(p)
}
