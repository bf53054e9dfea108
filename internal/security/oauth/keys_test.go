package oauth

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
)

// lateProvider serves a key set in memory, once it is up. It takes dialTime to accept or reject a connection.
type lateProvider struct {
	keySet []byte
	up     atomic.Bool
	dials  atomic.Int64
}

const dialTime = 10 * time.Millisecond

func (p *lateProvider) dial(context.Context, string, string) (net.Conn, error) {
	p.dials.Add(1)
	<-time.After(dialTime)
	if !p.up.Load() {
		return nil, errors.New("connection refused")
	}

	client, server := net.Pipe()
	go func() {
		defer server.Close()
		if _, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
			fmt.Fprintf(server, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(p.keySet), p.keySet)
		}
	}()
	return client, nil
}

func readKeySet(t *testing.T, p *real.OAuthProvider) []byte {
	response, err := http.Get(p.URL + "/keys")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	keySet, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return keySet
}

func TestWithoutKeysLoginsFetchTogetherOnceASecond(t *testing.T) {
	issuer := real.StartOAuthProvider(t)
	provider := &lateProvider{keySet: readKeySet(t, issuer)}
	token, issued := issuer.Token(jwt.SigningMethodRS256, nil), time.Now()

	synctest.Test(t, func(t *testing.T) {
		e := endpoint(t, "http://127.0.0.1/keys")
		e.Dial, e.Backoff = provider.dial, 10*time.Second
		keys, err := NewKeys(e, time.Hour, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		v := &Validator{Keys: keys, Audience: []string{"kafka"}, SubjectClaim: "sub"}

		logIn := func(what string, valid bool, wait time.Duration, dials int64) {
			began := time.Now()
			var clients sync.WaitGroup
			for range 10 {
				clients.Go(func() {
					if _, err := v.Validate(token, issued); (err == nil) != valid {
						t.Errorf("%s: error = %v, want valid = %v", what, err, valid)
					}
				})
			}
			clients.Wait()
			if got := time.Since(began); got != wait || provider.dials.Load() != dials {
				t.Errorf("%s: took %v after %d fetches, want %v after %d", what, got, provider.dials.Load(), wait, dials)
			}
		}

		retry := keys.Refresh(t.Context())
		logIn("within the background's backoff", false, dialTime, 2)
		logIn("right after other logins", false, time.Second, 3)
		if got := keys.Refresh(t.Context()); !got.Equal(retry) {
			t.Errorf("the background's next fetch = %v, want %v", got, retry)
		}

		provider.up.Store(true)
		logIn("once the provider is up", true, time.Second, 4)
		logIn("with keys", true, 0, 4)
	})
}
