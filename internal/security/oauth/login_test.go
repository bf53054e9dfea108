package oauth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
)

func source(t *testing.T, l *Logins, address string, g Grant) Source {
	t.Helper()
	s, err := l.Source(endpoint(t, address), g)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func login(t *testing.T, s Source) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	token, err := s(ctx)
	if err != nil {
		t.Fatalf("login: got %v, want a token", err)
	}
	return token
}

// issue responds with an unsigned token, which a client does not verify.
func issue(w http.ResponseWriter, id int64, issued, expires time.Time) {
	claims := jwt.MapClaims{"jti": fmt.Sprint(id), "iat": issued.Unix(), "exp": expires.Unix()}
	token, _ := jwt.NewWithClaims(jwt.SigningMethodNone, claims).SignedString(jwt.UnsafeAllowNoneSignatureType)
	fmt.Fprintf(w, `{"access_token":%q}`, token)
}

func TestClientCredentials(t *testing.T) {
	p := real.StartOAuthProvider(t)
	_, err := source(t, nil, p.URL+"/token", Grant{ClientID: "a", ClientSecret: "wrong-secret"})(t.Context())
	if err == nil || !strings.Contains(err.Error(), "401") || strings.Contains(err.Error(), "wrong-secret") {
		t.Errorf("wrong secret: got %v, want 401 and no secret", err)
	}

	cached := source(t, nil, p.URL+"/token", Grant{ClientID: "a", ClientSecret: "secret-of-a", RefreshFactor: 0.8})
	login(t, cached)
	login(t, cached)
	if got := p.Requests.Load(); got != 2 {
		t.Errorf("requests = %d, want 2", got)
	}

	eager := source(t, nil, p.URL+"/token", Grant{ClientID: "a", ClientSecret: "secret-of-a"})
	want := login(t, eager)
	p.Close()
	if got := login(t, eager); got != want {
		t.Errorf("token while the provider is down = %q, want %q", got, want)
	}
}

func TestAValidTokenServesLoginsWhileTheProviderHangs(t *testing.T) {
	var requests atomic.Int64
	hanging := make(chan struct{})
	release := sync.OnceFunc(func() { close(hanging) })
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n := requests.Add(1)
		if n > 1 {
			<-hanging
		}
		issue(w, n, time.Now(), time.Now().Add(time.Hour))
	}))
	defer provider.Close()
	defer release()

	// With a factor of 0, every login finds the token due. Each has a new source, as after a reload.
	var logins Logins
	next := func() string {
		return login(t, source(t, &logins, provider.URL, Grant{ClientID: "a", ClientSecret: "b"}))
	}
	first := next()
	real.Until(t, time.Minute, "the renewal", func() bool { return next() == first && requests.Load() > 1 })
	for range 10 {
		if got := next(); got != first {
			t.Fatalf("token = %q, want %q", got, first)
		}
	}
	if got := requests.Load(); got != 2 {
		t.Errorf("requests = %d, want the first and one renewal", got)
	}

	release()
	real.Until(t, time.Minute, "the new token", func() bool { return next() != first })
}

func TestATokenIsNotKeptBeyondItsLifetime(t *testing.T) {
	for name, issued := range map[string]time.Time{
		"right clock": time.Now().Add(-time.Hour), "clock that is behind": time.Now().AddDate(50, 0, 0),
	} {
		var requests atomic.Int64
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			issue(w, requests.Add(1), issued, issued)
		}))
		s := source(t, nil, provider.URL, Grant{ClientID: "a", ClientSecret: "b", RefreshFactor: 0.8})
		if first, second := login(t, s), login(t, s); first == second {
			t.Errorf("%s: got the expired token again, want a new one", name)
		}
		provider.Close()
	}
}

func TestTheProvidersErrorIsShownWithoutTheSecret(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusBadRequest, http.StatusServiceUnavailable} {
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, sent, _ := r.BasicAuth()
			decoded, _ := url.QueryUnescape(sent)
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"error":"invalid_scope","error_description":"not for %s, %s or %s"}`, sent, decoded, r.Header.Get("Authorization"))
		}))
		e := endpoint(t, provider.URL)
		e.MaxBackoff = 0
		s, err := new(Logins).Source(e, Grant{ClientID: "a", ClientSecret: url.QueryEscape("top/secret")})
		if err == nil {
			_, err = s(t.Context())
		}
		const want = `"invalid_scope: not for [hidden], [hidden] or Basic [hidden]"`
		if !errors.Is(err, ErrTokenRequest) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("status %d: got %v, want %s", status, err, want)
		}
		provider.Close()
	}
}
