package signon

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"time"

	"barnabas/internal/java/keystore"
)

const (
	requestTimeout  = 10 * time.Second
	maxResponseSize = 1 << 20
	maxRedirects    = 5
)

// transport carries every request to the provider, whose endpoints may be on several hosts.
type transport struct {
	trust *tls.Config
	proxy func(*http.Request) (*url.URL, error)
}

func (t *transport) client() *http.Client {
	return &http.Client{
		Transport: t,
		Timeout:   requestTimeout,
		CheckRedirect: func(_ *http.Request, via []*http.Request) error {
			// Following a POST would send its code or token again (invariant 1).
			if via[0].Method != http.MethodGet || len(via) > maxRedirects {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}
}

func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if !isEncrypted(request.URL) {
		return nil, errors.New("not an https URL")
	}

	// A connection that was kept may have died unnoticed, and would take a refresh token with it.
	single := http.Transport{Proxy: t.proxy, TLSClientConfig: keystore.ForHost(t.trust, request.URL.Hostname()), DisableKeepAlives: true}
	response, err := single.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxResponseSize)
	return response, nil
}
