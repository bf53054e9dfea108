package signon

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/security/oauth"
	"barnabas/internal/sys/loopback"
)

const (
	prefix        = "oidc."
	issuerKey     = "oidc.issuer"
	clientIDKey   = "oidc.client.id"
	secretKey     = "oidc.client.secret"
	scopeKey      = "oidc.scope"
	parametersKey = "oidc.login.parameters"

	defaultScope    = "openid profile email"
	minSecretLength = 16
)

var knownKeys = []string{
	issuerKey, clientIDKey, secretKey, scopeKey, parametersKey,
	"oidc.ssl.truststore.location", "oidc.ssl.truststore.type", "oidc.ssl.truststore.password", "oidc.ssl.truststore.certificates",
}

// reservedParameters are those on which the flow's safety rests.
var reservedParameters = []string{
	"client_id", "client_secret", "code_challenge", "code_challenge_method", "nonce", "redirect_uri", "response_mode", "response_type",
	"scope", "state",
}

// New returns the client that the properties oidc.* describe, or nil if there are none.
func New(properties map[string]string, jvm config.JVMOptions) (*Client, error) {
	configured := false
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if !strings.HasPrefix(name, prefix) {
			continue
		}
		if !slices.Contains(knownKeys, name) {
			return nil, fmt.Errorf("unknown property %s; single sign-on takes %s", name, strings.Join(knownKeys, ", "))
		}
		configured = true
	}
	if !configured {
		return nil, nil
	}

	c := &Client{
		issuer: properties[issuerKey], id: properties[clientIDKey], secret: properties[secretKey],
		scopes: strings.Fields(cmp.Or(properties[scopeKey], defaultScope)),
	}
	if err := c.checkSettings(); err != nil {
		return nil, err
	}

	var err error
	if c.parameters, err = parseParameters(properties[parametersKey]); err != nil {
		return nil, fmt.Errorf("%s: %w", parametersKey, err)
	}
	if c.transport, err = newTransport(properties, jvm); err != nil {
		return nil, err
	}
	if c.sealer, err = newSealer(c.issuer, c.id, c.secret); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *Client) checkSettings() error {
	issuer, err := url.Parse(c.issuer)
	switch {
	case err != nil || !isEncrypted(issuer) || issuer.User != nil || issuer.RawQuery != "":
		return errors.New(issuerKey + ": expected the provider's https URL, without credentials or a query")
	case c.id == "":
		return errors.New(clientIDKey + " is not set")
	case len(c.secret) < minSecretLength && secretMistake(c.secret) != "":
		return fmt.Errorf("%s has fewer than %d characters, and %s", secretKey, minSecretLength, secretMistake(c.secret))
	case len(c.secret) < minSecretLength:
		return fmt.Errorf("%s must have at least %d characters, because it also seals the sessions; "+
			"register the UI as a confidential client", secretKey, minSecretLength)
	case !slices.Contains(c.scopes, "openid"):
		return errors.New(scopeKey + ": expected scopes that are separated by spaces and include openid")
	}
	return nil
}

// secretMistake completes a sentence about a secret that was written as for a shell, or returns "".
// A real secret may look like that too, so this only explains a rejection. It quotes nothing of the secret.
func secretMistake(secret string) string {
	isWithin := func(open, end string) bool { return strings.HasPrefix(secret, open) && strings.HasSuffix(secret, end) }
	switch {
	case isWithin(`"`, `"`), isWithin("'", "'"):
		return "is in quotes, which a properties file keeps as part of the value"
	case strings.HasPrefix(secret, "$"):
		return "looks like a variable, which is sent as it is written; a reference such as ${env:NAME} needs EnvVarConfigProvider in config.providers"
	}
	return ""
}

// isEncrypted reports whether no other machine can read what is sent to a URL.
func isEncrypted(u *url.URL) bool {
	return u.Scheme == "https" && u.Host != "" || u.Scheme == "http" && loopback.IsHost(u.Hostname())
}

func parseParameters(text string) (url.Values, error) {
	parameters, err := url.ParseQuery(text)
	if err != nil {
		return nil, fmt.Errorf("expected NAME=VALUE&NAME=VALUE: %w", err)
	}
	for name, values := range parameters {
		if slices.Contains(reservedParameters, name) {
			return nil, fmt.Errorf("%s is set by the UI itself", name)
		}
		if len(values) > 1 {
			return nil, fmt.Errorf("%s is given more than once", name)
		}
	}
	return parameters, nil
}

func newTransport(properties map[string]string, jvm config.JVMOptions) (*transport, error) {
	// The trust store for the brokers usually has only the cluster's own CA, so it does not apply.
	trust, err := keystore.FromProperties(func(name string) (string, bool) {
		value, ok := properties[prefix+name]
		return value, ok
	}).WithJVMDefaults(jvm.Property).Client()
	if err != nil {
		return nil, fmt.Errorf("oidc.ssl.truststore.*: %w", err)
	}

	proxy, err := oauth.JavaProxy(jvm.Lookup)
	if err != nil {
		return nil, err
	}
	return &transport{trust: trust, proxy: proxy}, nil
}
