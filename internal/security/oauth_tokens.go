package security

import (
	"strings"

	"barnabas/internal/security/oauth"
)

// Tokens returns the tokens of an OAUTHBEARER login, for HTTP. It returns nil for another mechanism.
// It asks no provider until the source is called.
func (c Client) Tokens() (oauth.Source, error) {
	name, l, err := c.login()
	if err != nil || name != oauthName {
		return nil, err
	}
	return c.tokensOf(l)
}

func (c Client) tokensOf(l login) (oauth.Source, error) {
	e, err := l.entry(oauthName)
	if err != nil {
		return nil, err
	}

	if c.hasTokenProvider() {
		return c.tokenSource(e)
	}
	return oauth.NewUnsecuredSource(e.Options)
}

// hasTokenProvider reports whether the login obtains its tokens, as opposed to making unsigned ones.
func (c Client) hasTokenProvider() bool {
	return strings.HasSuffix(c.text(loginHandlerKey), ".OAuthBearerLoginCallbackHandler")
}
