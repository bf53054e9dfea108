package signon

import (
	"context"
	"crypto/rand"
	"net/url"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

const (
	// attemptLifetime leaves time to set up a second factor at the provider.
	attemptLifetime = 30 * time.Minute
	// renewableLifetime bounds how long a person keeps the groups of an old ID token, and how
	// long a copy of a session token works.
	renewableLifetime = 5 * time.Minute
	// idleTimeout bounds a session that is not renewed, or cannot be.
	idleTimeout = time.Hour
	maxLifetime = 12 * time.Hour
)

// Client is the UI as a confidential client of one provider.
type Client struct {
	issuer, id, secret string
	scopes             []string
	parameters         url.Values // further ones for the provider's login page

	transport *transport
	sealer    sealer
}

// Start is what a browser needs to go to the provider.
type Start struct {
	LoginURL  string `json:"loginUrl"`
	LogoutURL string `json:"logoutUrl"` // ends the provider's own session; empty if it has no such page
	Attempt   string `json:"attempt"`   // for Finish
}

// Tokens are what a browser keeps of a session.
type Tokens struct {
	Session    string `json:"session"`
	Renewal    string `json:"renewal"`  // empty if the provider gave no refresh token
	LifetimeMs int64  `json:"lifetime"` // of Session; a duration, since the browser's clock may be wrong
}

type attempt struct{ State, Nonce, Verifier, RedirectURI string }

type renewal struct {
	RefreshToken  string
	Subject, Name string
	Started       time.Time // when the person signed in
}

// Begin starts a login that the provider will end by sending the browser to redirectURI.
func (c *Client) Begin(ctx context.Context, redirectURI string) (Start, error) {
	if u, err := url.Parse(redirectURI); err != nil || !isEncrypted(u) {
		return Start{}, &Error{Message: "Single sign-on needs HTTPS.", Hint: "Open the UI at an https address."}
	}
	p, err := c.discover(ctx)
	if err != nil {
		return Start{}, err
	}

	a := attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), RedirectURI: redirectURI}
	options := []oauth2.AuthCodeOption{oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)}
	for name := range c.parameters {
		options = append(options, oauth2.SetAuthURLParam(name, c.parameters.Get(name)))
	}

	p.config.RedirectURL = redirectURI
	return Start{
		LoginURL:  p.config.AuthCodeURL(a.State, options...),
		LogoutURL: p.logoutURL(),
		Attempt:   c.sealer.seal(forAttempt, a, time.Now().Add(attemptLifetime)),
	}, nil
}

// Finish ends a login. query is that of the URL to which the provider has sent the browser.
func (c *Client) Finish(ctx context.Context, sealedAttempt, query string) (Person, Tokens, error) {
	// Without this check, a link could sign its reader in as the link's author.
	var a attempt
	response, _ := url.ParseQuery(query) // what is malformed is missing
	if _, valid := c.sealer.open(forAttempt, sealedAttempt, &a); !valid || response.Get("state") != a.State {
		return Person{}, Tokens{}, errForeignResponse
	}
	code := response.Get("code")
	if code == "" {
		return Person{}, Tokens{}, c.providerError(response.Get("error"), response.Get("error_description"))
	}

	p, err := c.discover(ctx)
	if err != nil {
		return Person{}, Tokens{}, err
	}
	p.config.RedirectURL = a.RedirectURI
	g, err := p.redeem(ctx, code, func(ctx context.Context) (*oauth2.Token, error) {
		return p.config.Exchange(ctx, code, oauth2.VerifierOption(a.Verifier))
	})
	if err != nil {
		return Person{}, Tokens{}, err
	}
	if g.nonce != a.Nonce {
		return Person{}, Tokens{}, &Error{Message: "The ID token belongs to another login: its nonce differs.", Hint: signInAgain}
	}
	return g.Person, c.issue(g, time.Now()), nil
}

// Renew exchanges a renewal token for new tokens, which have the person's present groups.
func (c *Client) Renew(ctx context.Context, renewalToken string) (Tokens, error) {
	var r renewal
	if _, valid := c.sealer.open(forRenewal, renewalToken, &r); !valid {
		return Tokens{}, errSessionEnded
	}

	p, err := c.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	g, err := p.redeem(ctx, r.RefreshToken, func(ctx context.Context) (*oauth2.Token, error) {
		return p.config.TokenSource(ctx, &oauth2.Token{RefreshToken: r.RefreshToken}).Token()
	})
	if err != nil {
		return Tokens{}, err
	}
	if g.Subject != r.Subject {
		return Tokens{}, &Error{Message: "The provider renewed the session with another person's ID token.", Hint: signInAgain}
	}
	return c.issue(g, r.Started), nil
}

// End revokes a session's refresh token, if the provider can. It returns the person's name, or ""
// if the renewal token is no longer valid.
func (c *Client) End(ctx context.Context, renewalToken string) (name string, err error) {
	var r renewal
	if _, valid := c.sealer.open(forRenewal, renewalToken, &r); !valid {
		return "", nil
	}

	p, err := c.discover(ctx)
	if err != nil {
		return r.Name, err
	}
	return r.Name, p.revoke(ctx, r.RefreshToken)
}

// Open returns the person of a session token, and when that token expires.
func (c *Client) Open(sessionToken string) (p Person, expires time.Time, valid bool) {
	if expires, valid = c.sealer.open(forSession, sessionToken, &p); !valid {
		return Person{}, time.Time{}, false
	}
	return p, expires, true
}

// issue seals a grant for a session that began at started.
func (c *Client) issue(g grant, started time.Time) Tokens {
	now := time.Now()
	limit := min(idleTimeout, maxLifetime-now.Sub(started))
	lifetime := min(g.lifetime, limit)

	var t Tokens
	if g.refreshToken != "" {
		lifetime = min(lifetime, renewableLifetime)
		t.Renewal = c.sealer.seal(forRenewal, renewal{g.refreshToken, g.Subject, g.Name, started}, now.Add(limit))
	}
	t.Session = c.sealer.seal(forSession, g.Person, now.Add(lifetime))
	t.LifetimeMs = lifetime.Milliseconds()
	return t
}
