package signon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// provider is the provider as it has just described itself. It serves one call.
type provider struct {
	client   *Client
	oidc     *oidc.Provider
	config   oauth2.Config
	metadata struct {
		AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
		RevocationURL string   `json:"revocation_endpoint"`
		LogoutURL     string   `json:"end_session_endpoint"`
		KeysURL       string   `json:"jwks_uri"`
	}
}

// grant is a verified response of the token endpoint.
type grant struct {
	Person
	refreshToken, nonce string
	lifetime            time.Duration // of the ID token, by the provider's clock alone
}

// discover reads the provider's metadata. That is not cached, because it also shows that the
// provider responds. A refresh token that was sent to one that hangs could not be used again.
func (c *Client) discover(ctx context.Context) (*provider, error) {
	found, err := oidc.NewProvider(oidc.ClientContext(ctx, c.transport.client()), c.issuer)
	if mismatch, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
		return nil, c.wrongIssuer(mismatch.Discovered)
	}

	p := &provider{client: c, oidc: found}
	if err == nil {
		err = p.readMetadata()
	}
	if err != nil {
		return nil, c.unavailable(err, true)
	}
	return p, nil
}

func (p *provider) readMetadata() error {
	if err := p.oidc.Claims(&p.metadata); err != nil {
		return err
	}

	// The browser goes there, so the transport's check does not cover it.
	endpoint := p.oidc.Endpoint()
	if u, err := url.Parse(endpoint.AuthURL); err != nil || !isEncrypted(u) {
		return fmt.Errorf("its authorization_endpoint %q is not an https URL", endpoint.AuthURL)
	}

	// Left to itself, the library would try one style after the other, with the same code.
	switch methods := p.metadata.AuthMethods; {
	case len(methods) == 0 || slices.Contains(methods, "client_secret_basic"):
		endpoint.AuthStyle = oauth2.AuthStyleInHeader
	case slices.Contains(methods, "client_secret_post"):
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	default:
		return fmt.Errorf("it takes no client secret, only %s", strings.Join(methods, ", "))
	}

	p.config = oauth2.Config{ClientID: p.client.id, ClientSecret: p.client.secret, Scopes: p.client.scopes, Endpoint: endpoint}
	return nil
}

// logoutURL has no id_token_hint: the ID token is a credential, and URLs end up in logs.
func (p *provider) logoutURL() string {
	u, err := url.Parse(p.metadata.LogoutURL)
	if err != nil || !isEncrypted(u) {
		return ""
	}

	query := u.Query()
	query.Set("client_id", p.client.id)
	u.RawQuery = query.Encode()
	return u.String()
}

// redeem runs request, which sends a code or a refresh token to the token endpoint.
func (p *provider) redeem(ctx context.Context, credential string, request func(context.Context) (*oauth2.Token, error)) (grant, error) {
	if err := p.probeKeys(ctx); err != nil {
		return grant{}, p.client.unavailable(err, true)
	}

	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	token, err := request(httptrace.WithClientTrace(oidc.ClientContext(ctx, p.client.transport.client()), trace))

	if response, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		if status := response.Response.StatusCode; status < http.StatusInternalServerError && status != http.StatusTooManyRequests {
			return grant{}, p.client.providerError(cmp.Or(response.ErrorCode, response.Response.Status), response.ErrorDescription, credential)
		}
		err = errors.New(response.Response.Status) // the library's text has the body, which may quote the request
	}
	if err != nil {
		return grant{}, p.client.unavailable(err, !connected.Load())
	}
	return p.verify(ctx, token)
}

// probeKeys fails if the provider's keys are unavailable. The library fetches them only to verify the response.
// The credential is spent by then, and the failure would end a session that the provider has renewed.
func (p *provider) probeKeys(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.metadata.KeysURL, nil)
	if err != nil {
		return err
	}
	response, err := p.client.transport.client().Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the request for its keys got %s", response.Status)
	}
	return nil
}

func (p *provider) verify(ctx context.Context, token *oauth2.Token) (grant, error) {
	text, _ := token.Extra("id_token").(string)
	if text == "" {
		return grant{}, &Error{Message: "The provider sent no ID token.", Hint: "Allow this client the scope openid at the provider."}
	}

	// The brokers check the times, so that a wrong clock on this machine locks nobody out.
	verified, err := p.oidc.Verifier(&oidc.Config{ClientID: p.client.id, SkipExpiryCheck: true}).Verify(ctx, text)
	var claims struct {
		Client   string `json:"azp"`
		Username string `json:"preferred_username"`
		Email    string `json:"email"`
	}
	if err == nil {
		err = verified.Claims(&claims)
	}
	if err == nil && claims.Client != "" && claims.Client != p.client.id {
		err = fmt.Errorf("it was issued to the client %q", claims.Client)
	}
	if err != nil {
		return grant{}, &Error{
			Message: "The provider's ID token is not valid for this UI: " + p.client.quote(err.Error(), text),
			Hint:    "Check " + issuerKey + " and " + clientIDKey + ", and that the provider signs ID tokens with a public key.",
		}
	}

	return grant{
		IDToken: text, Subject: verified.Subject, Name: cmp.Or(claims.Username, claims.Email, verified.Subject),
		refreshToken: token.RefreshToken,
		nonce:        verified.Nonce,
		lifetime:     verified.Expiry.Sub(verified.IssuedAt),
	}, nil
}

// revoke follows RFC 7009, which the libraries lack.
func (p *provider) revoke(ctx context.Context, refreshToken string) error {
	if p.metadata.RevocationURL == "" {
		return nil
	}

	c := p.client
	form := url.Values{"token": {refreshToken}, "token_type_hint": {"refresh_token"}}
	inHeader := p.config.Endpoint.AuthStyle == oauth2.AuthStyleInHeader
	if !inHeader {
		form.Set("client_id", c.id)
		form.Set("client_secret", c.secret)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.metadata.RevocationURL, strings.NewReader(form.Encode()))
	if err != nil {
		return c.unavailable(err, false)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if inHeader {
		request.SetBasicAuth(url.QueryEscape(c.id), url.QueryEscape(c.secret))
	}

	response, err := c.transport.client().Do(request)
	if err != nil {
		return c.unavailable(err, false)
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return c.providerError(response.Status, "the refresh token was not revoked")
	}
	return nil
}
