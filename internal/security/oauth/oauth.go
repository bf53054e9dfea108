// Package oauth validates and obtains the JSON Web Tokens of the SASL mechanism
// OAUTHBEARER, as Kafka's callback handlers do (KIP-255, KIP-768).
//
// Keys and tokens are cached, so that logins go on while the provider is down or hangs.
// The owner of [Keys] calls [Keys.Refresh] in the background; a channel, not a mutex,
// serializes the fetches. A login that finds its token due starts the one goroutine that
// renews it. That goroutine ends by itself, within sasl.login.retry.backoff.max.ms and the
// timeout of one request. The mutexes are leaves, and are not held during a request.
//
// # Invariants
//
//  1. A validator with keys accepts only asymmetric signatures by those keys.
//  2. Clients cannot make the broker fetch keys more often than the retry backoff, or than once
//     a second while it has no key.
//  3. No token and no client secret appears in an error.
//  4. No login waits for the provider while a cached key or token can serve it.
package oauth

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"barnabas/internal/java/textfile"
)

const maxResponseSize = 1 << 20

// Endpoint is a URL of an identity provider and how to reach it.
type Endpoint struct {
	URL     *url.URL
	TLS     *tls.Config
	Dial    func(ctx context.Context, network, address string) (net.Conn, error) // optional
	Proxy   func(*http.Request) (*url.URL, error)                                // optional; see JavaProxy
	Timeout time.Duration                                                        // of one request
	// Backoff is the delay after the first failure; it doubles up to MaxBackoff.
	Backoff, MaxBackoff time.Duration
}

// ParseURL accepts an http, https or file URL.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "file" && (u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
		return nil, errors.New("expected an http, https or file URL")
	}
	return u, nil
}

// errRejected marks a response that a retry would not change.
var errRejected = errors.New("request rejected")

func (e Endpoint) isFile() bool { return e.URL.Scheme == "file" }

// String returns the URL without credentials or query.
func (e Endpoint) String() string { return e.URL.Scheme + "://" + e.URL.Host + e.URL.Path }

// read returns the file, or the response to a GET or, with a form, a POST.
func (e Endpoint) read(ctx context.Context, form url.Values, user, password string) ([]byte, error) {
	if e.isFile() {
		return textfile.Read(e.URL.Path+e.URL.Opaque, maxResponseSize)
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, e.URL.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/jwk-set+json, application/json") // Kubernetes serves only the first
	if form != nil {
		request.Method = http.MethodPost
		request.Header.Set("Accept", "application/json")
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.SetBasicAuth(user, password)
	}

	client := http.Client{
		Timeout:   e.Timeout,
		Transport: &http.Transport{Proxy: e.Proxy, DialContext: e.Dial, TLSClientConfig: e.TLS, DisableKeepAlives: true},
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if next.URL.Scheme != e.URL.Scheme || len(via) > 5 {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}

	response, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e, errors.Unwrap(err))
	}
	defer response.Body.Close()

	switch code := response.StatusCode; {
	case code >= 500 || code == http.StatusTooManyRequests:
		return nil, fmt.Errorf("%s: HTTP %s%s", e, response.Status, readReason(response.Body, user, password))
	case code >= 300:
		return nil, fmt.Errorf("%s: %w: HTTP %s%s", e, errRejected, response.Status, readReason(response.Body, user, password))
	}
	return io.ReadAll(http.MaxBytesReader(nil, response.Body, maxResponseSize))
}

// readReason returns the error in a provider's response (RFC 6749, section 5.2) as the end of a
// message, or "" if there is none.
func readReason(body io.Reader, user, password string) string {
	var failure struct {
		Code        string `json:"error"`
		Description string `json:"error_description"`
	}
	if json.NewDecoder(io.LimitReader(body, maxResponseSize)).Decode(&failure) != nil || failure.Code == "" {
		return ""
	}
	reason := strings.TrimSuffix(failure.Code+": "+failure.Description, ": ")

	// A provider may quote the credentials that it has rejected, as sent or decoded.
	decoded, _ := url.QueryUnescape(password) // empty if the secret was not encoded
	header := base64.StdEncoding.EncodeToString([]byte(user + ":" + password))
	for _, secret := range []string{header, password, decoded} {
		if password != "" && secret != "" {
			reason = strings.ReplaceAll(reason, secret, "[hidden]")
		}
	}
	return fmt.Sprintf(": %.300q", reason)
}
