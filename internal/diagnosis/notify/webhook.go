package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"
)

const requestTimeout = 10 * time.Second

// dialer is net.Dialer's DialContext.
type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// newClient returns a client that takes its proxy and its CAs from the environment, as that of object stores does.
func newClient(dial dialer) *http.Client {
	return &http.Client{
		Timeout:   requestTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dial, DisableKeepAlives: true},
		// A redirect would let the receiver aim the broker at any address that it can reach.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// deliver posts a body, or sends a GET if that is nil.
func deliver(ctx context.Context, client *http.Client, url string, body []byte) error {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is malformed")
	}
	request.Header.Set("User-Agent", "barnabas")
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}

	response, err := client.Do(request)
	if err != nil {
		return errors.New(describeFailure(err))
	}
	defer response.Body.Close()

	switch response.StatusCode / 100 {
	case 2:
		return nil
	case 3:
		return fmt.Errorf("the receiver responded with a redirect (status %d), which is not followed", response.StatusCode)
	}
	return fmt.Errorf("the receiver responded with status %d", response.StatusCode)
}

// describeFailure uses only our own words (invariant 1). Go's errors quote the URL, a malformed response, or the
// host, which is the secret at some services.
func describeFailure(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "proxyconnect" {
		return "the proxy cannot be reached: " + describeFailure(op.Err)
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "the host's name cannot be resolved"
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "the receiver's certificate is of an unknown CA"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "the receiver's certificate has expired, or is for another name"
	}
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return fmt.Sprintf("no response within %s", requestTimeout)
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return "the receiver does not speak HTTPS"
	}
	return "the receiver or the proxy ended the connection without a valid response"
}
