package signon

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

const signInAgain = "Sign in again."

var (
	errSessionEnded    = &Error{Message: "The session has ended.", Hint: signInAgain}
	errForeignResponse = &Error{
		Message: "The provider's response does not belong to a login that this tab began in the last 30 minutes.",
		Hint:    signInAgain + " If this repeats, check that all nodes have the same " + secretKey + ".",
	}
)

// Error is every error of a [Client]'s methods, in words for the person who signs in.
type Error struct {
	Message string
	Hint    string // what to correct

	// Retriable means that the provider has not received the code or the refresh token.
	Retriable bool
	// Undecided means that it may have, but has neither granted nor rejected the request.
	Undecided bool
}

func (e *Error) Error() string { return e.Message }

// providerError explains an OAuth error code (RFC 6749, sections 4.1.2.1 and 5.2).
func (c *Client) providerError(code, description string, secrets ...string) *Error {
	hint := "The provider's log may have the reason."
	switch {
	case code == "invalid_client", code == "unauthorized_client", strings.HasPrefix(code, "401"):
		hint = "Check " + clientIDKey + " and " + secretKey + ", and that the client may use the authorization code flow."
		if mistake := secretMistake(c.secret); mistake != "" {
			hint += " The secret " + mistake + "."
		}
	case code == "invalid_grant":
		hint = signInAgain
	case code == "invalid_scope":
		hint = "Correct " + scopeKey + ", or allow the client these scopes: " + strings.Join(c.scopes, " ") + "."
	case code == "access_denied":
		hint = "Ask an administrator to assign you to this application at the provider."
	}

	reason := strings.TrimSuffix(cmp.Or(code, "it sent no code")+": "+description, ": ")
	return &Error{Message: "The provider refused: " + c.quote(reason, secrets...), Hint: hint}
}

// wrongIssuer explains that the provider's metadata names another issuer.
func (c *Client) wrongIssuer(discovered string) *Error {
	const set = "Set " + issuerKey + " and the brokers' sasl.oauthbearer.expected.issuer to "

	// Entra ID's /common and /organizations serve all tenants, and give a template that no token has as its issuer.
	const placeholder = "{tenantid}"
	if strings.Contains(discovered, placeholder) {
		return &Error{
			Message:   fmt.Sprintf("%q stands for many tenants, and is not the issuer of any.", c.issuer),
			Hint:      fmt.Sprintf(set+"%.200s, where TENANT is the id of your tenant.", strings.Replace(discovered, placeholder, "TENANT", 1)),
			Retriable: true,
		}
	}
	return &Error{
		Message:   fmt.Sprintf("The provider calls itself %.200q, not %q.", discovered, c.issuer),
		Hint:      set + "exactly that.",
		Retriable: true,
	}
}

// unavailable explains a failure that says nothing about the person.
func (c *Client) unavailable(err error, retriable bool) *Error {
	hint := "Check " + issuerKey + ", and that the provider is running and reachable from the UI's host."
	if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
		hint = "If it has a private CA, name that in oidc.ssl.truststore.location, with oidc.ssl.truststore.type=PEM for a PEM file."
	}
	return &Error{
		Message:   "The provider at " + c.issuer + " cannot be used: " + c.quote(err.Error()),
		Hint:      hint,
		Retriable: retriable, Undecided: !retriable,
	}
}

// quote shortens a provider's text, and hides the credentials that it may repeat (invariant 2).
func (c *Client) quote(text string, secrets ...string) string {
	header := base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(c.id) + ":" + url.QueryEscape(c.secret)))
	for _, secret := range append(secrets, header, c.secret) {
		text = strings.NewReplacer(secret, "[hidden]", url.QueryEscape(secret), "[hidden]").Replace(text)
	}
	return fmt.Sprintf("%.300s", strings.Join(strings.Fields(text), " "))
}
