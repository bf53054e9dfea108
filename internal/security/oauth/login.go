package oauth

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"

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

// NewSource obtains tokens from a provider, or reads them from a file.
func NewSource(e Endpoint, g Grant) (Source, error) {
	if e.isFile() {
		read := func(ctx context.Context) (string, error) {
			data, err := e.read(ctx, nil, "", "")
			return strings.TrimSpace(string(data)), err
		}
		_, err := read(context.Background())
		return read, err
	}
	if g.ClientID == "" || g.ClientSecret == "" {
		return nil, errors.New("the OAuthBearerLoginModule entry needs the options clientId and clientSecret")
	}
	return (&tokenCache{endpoint: e, grant: g, turn: semaphore.New(1)}).get, nil
}

type tokenCache struct {
	endpoint Endpoint
	grant    Grant

	turn             semaphore.Semaphore // guards the fields below
	token            string
	refresh, expires time.Time
}

// get keeps using an unexpired token while the provider is unreachable.
func (c *tokenCache) get(ctx context.Context) (string, error) {
	if err := c.turn.Acquire(ctx); err != nil {
		return "", err
	}
	defer c.turn.Release()

	if time.Now().Before(c.refresh) {
		return c.token, nil
	}
	deadline := time.Now().Add(c.endpoint.MaxBackoff)
	for backoff := max(c.endpoint.Backoff, time.Millisecond); ; backoff *= 2 {
		err := c.fetch(ctx)
		if left := time.Until(c.expires); err == nil || left > 0 {
			c.refresh = time.Now().Add(time.Duration(float64(left) * c.grant.RefreshFactor))
			return c.token, nil
		}
		if errors.Is(err, errRejected) || time.Until(deadline) < backoff {
			return "", err
		}
		if !pacing.Sleep(ctx, backoff) {
			return "", err
		}
	}
}

func (c *tokenCache) fetch(ctx context.Context) error {
	form := url.Values{"grant_type": {"client_credentials"}}
	if c.grant.Scope != "" {
		form.Set("scope", c.grant.Scope)
	}
	data, err := c.endpoint.read(ctx, form, c.grant.ClientID, c.grant.ClientSecret)
	if err != nil {
		return fmt.Errorf("OAuth token request: %w", err)
	}
	var response struct {
		Token string `json:"access_token"`
	}
	var claims jwt.RegisteredClaims
	if err = json.Unmarshal(data, &response); err == nil {
		_, _, err = jwt.NewParser(jwt.WithPaddingAllowed()).ParseUnverified(response.Token, &claims)
	}
	if err != nil || claims.ExpiresAt == nil {
		return fmt.Errorf("%s: %w: access_token is not a JWT with an exp claim", c.endpoint, errRejected)
	}
	c.token, c.expires = response.Token, claims.ExpiresAt.Time
	return nil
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
