package oauth

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/golang-jwt/jwt/v5"
)

// Source returns a token to authenticate with. It is safe for concurrent use.
type Source func(context.Context) (string, error)

// Grant is a request for tokens by client credentials (RFC 6749, section 4.4).
type Grant struct {
	ClientID, ClientSecret, Scope string
	// RefreshFactor is the share of a token's lifetime after which it is replaced.
	RefreshFactor float64
}

// ErrTokenRequest is wrapped by each failure to obtain a token from a provider.
var ErrTokenRequest = errors.New("OAuth token request")

// Logins keeps the tokens of a broker's logins while its settings are reloaded. The zero value
// is ready, and a nil Logins keeps nothing. It is safe for concurrent use.
type Logins struct {
	mu struct {
		sync.Mutex
		caches map[loginKey]*tokenCache
	}
}

type loginKey struct {
	url   string
	grant Grant
}

// Source obtains tokens from a provider, or reads them from a file.
func (l *Logins) Source(e Endpoint, g Grant) (Source, error) {
	if e.isFile() {
		read := func(ctx context.Context) (string, error) {
			data, err := e.read(ctx, nil, "", "")
			return strings.TrimSpace(string(data)), err
		}
		_, err := read(context.Background())
		return read, err
	}
	if g.ClientID == "" || g.ClientSecret == "" {
		return nil, errors.New("the OAuthBearerLoginModule entry needs the options clientId and clientSecret, " +
			"unless sasl.oauthbearer.client.credentials.client.id and sasl.oauthbearer.client.credentials.client.secret are set")
	}

	cache := l.cacheOf(loginKey{e.URL.String(), g})
	return func(ctx context.Context) (string, error) { return cache.get(ctx, e, g) }, nil
}

func (l *Logins) cacheOf(key loginKey) *tokenCache {
	if l == nil {
		return new(tokenCache)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.caches == nil {
		l.mu.caches = map[loginKey]*tokenCache{}
	}
	if l.mu.caches[key] == nil {
		l.mu.caches[key] = new(tokenCache)
	}
	return l.mu.caches[key]
}

// loginMargin is the most that a token is given up early by, so that it does not expire on its
// way to the broker.
const loginMargin = time.Second

type tokenCache struct {
	mu struct {
		sync.Mutex
		token       string
		usableUntil time.Time
		renewAt     time.Time
		running     *renewal // nil unless the token is being renewed
	}
}

// renewal is one attempt to obtain a token, with its retries. Its result is set once done is closed.
type renewal struct {
	done  chan struct{}
	token string
	err   error
}

// get waits for the provider only if there is no valid token.
func (c *tokenCache) get(ctx context.Context, e Endpoint, g Grant) (string, error) {
	c.mu.Lock()
	now := time.Now()
	usable := now.Before(c.mu.usableUntil)
	if c.mu.running == nil && (!usable || !now.Before(c.mu.renewAt)) {
		c.mu.running = &renewal{done: make(chan struct{})}
		// Other logins depend on the result, so the renewal outlives this one.
		go c.renew(context.WithoutCancel(ctx), e, g, c.mu.running)
	}
	token := c.mu.token
	running := c.mu.running
	c.mu.Unlock()
	if usable {
		return token, nil
	}

	select {
	case <-running.done:
		return running.token, running.err
	case <-ctx.Done():
		return "", fmt.Errorf("%w: waiting for %s: %w", ErrTokenRequest, e, ctx.Err())
	}
}

func (c *tokenCache) renew(ctx context.Context, e Endpoint, g Grant, r *renewal) {
	defer close(r.done)
	token, expires, err := requestWithRetries(ctx, e, g)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.running = nil
	now := time.Now()
	if err != nil {
		r.err = fmt.Errorf("%w: %w", ErrTokenRequest, err)
		c.mu.renewAt = now.Add(min(c.mu.usableUntil.Sub(now)/2, e.MaxBackoff))
		return
	}

	lifetime := expires.Sub(now)
	r.token = token
	c.mu.token = token
	c.mu.usableUntil = expires.Add(-min(lifetime/20, loginMargin))
	c.mu.renewAt = now.Add(time.Duration(float64(lifetime) * g.RefreshFactor))
}

func requestWithRetries(ctx context.Context, e Endpoint, g Grant) (token string, expires time.Time, err error) {
	deadline := time.Now().Add(e.MaxBackoff)
	for backoff := max(e.Backoff, time.Millisecond); ; backoff *= 2 {
		token, expires, err = requestToken(ctx, e, g)
		if err == nil || errors.Is(err, errRejected) || time.Until(deadline) < backoff || !pacing.Sleep(ctx, backoff) {
			return token, expires, err
		}
	}
}

func requestToken(ctx context.Context, e Endpoint, g Grant) (token string, expires time.Time, err error) {
	form := url.Values{"grant_type": {"client_credentials"}}
	if g.Scope != "" {
		form.Set("scope", g.Scope)
	}
	data, err := e.read(ctx, form, g.ClientID, g.ClientSecret)
	if err != nil {
		return "", expires, err
	}

	var response struct {
		Token string `json:"access_token"`
	}
	var claims jwt.RegisteredClaims
	if err = json.Unmarshal(data, &response); err == nil {
		_, _, err = jwt.NewParser(jwt.WithPaddingAllowed()).ParseUnverified(response.Token, &claims)
	}
	if err != nil || claims.ExpiresAt == nil {
		reason := readReason(bytes.NewReader(data), g.ClientID, g.ClientSecret)
		return "", expires, fmt.Errorf("%s: %w: access_token is not a JWT with an exp claim%s", e, errRejected, reason)
	}

	// A clock that is behind would keep the token long after the brokers have begun to reject it.
	expires = claims.ExpiresAt.Time
	if claims.IssuedAt != nil && claims.IssuedAt.After(time.Now()) {
		expires = time.Now().Add(expires.Sub(claims.IssuedAt.Time))
	}
	return response.Token, expires, nil
}

// NewUnsecuredSource makes unsigned tokens from Kafka's unsecuredLogin* options.
func NewUnsecuredSource(options map[string]string) (Source, error) {
	lifetime, err := strconv.ParseInt(cmp.Or(options["unsecuredLoginLifetimeSeconds"], "3600"), 10, 32)
	if err != nil {
		return nil, errors.New("unsecuredLoginLifetimeSeconds: expected an integer")
	}

	claims := jwt.MapClaims{}
	for key, value := range options {
		switch kind, name, _ := strings.Cut(key, "Claim_"); kind {
		case "unsecuredLoginString":
			claims[name] = value
		case "unsecuredLoginNumber":
			if claims[name], err = strconv.ParseFloat(value, 64); err != nil {
				return nil, fmt.Errorf("%s: expected a number", key)
			}
		case "unsecuredLoginList": // the first character is the separator
			if claims[name] = []string{}; len(value) > 1 {
				claims[name] = strings.Split(value[1:], value[:1])
			}
		}
	}
	if name := cmp.Or(options["unsecuredLoginPrincipalClaimName"], "sub"); claims[name] == nil {
		return nil, errors.New("OAUTHBEARER needs sasl.login.callback.handler.class or, for unsigned tokens, " +
			"a JAAS option with the principal claim, by default unsecuredLoginStringClaim_sub")
	}

	return func(context.Context) (string, error) {
		all, now := maps.Clone(claims), time.Now().Unix()
		all["iat"], all["exp"] = now, now+lifetime
		return jwt.NewWithClaims(jwt.SigningMethodNone, all).SignedString(jwt.UnsafeAllowNoneSignatureType)
	}, nil
}
