package security

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security/oauth"
)

// An identity provider and a Kerberos realm choose their users' names themselves. Their "admin" is
// therefore somebody else than the super user whose password this cluster stores (invariant 10).

// superUserGuard keeps the users of a provider or a realm from passing for such a super user.
type superUserGuard struct {
	superUsers  []string
	credentials *Credentials
	// ownPrincipal returns the principal of the login in the listener's JAAS entry, or "". That one is exempt
	// even while nodes use another mechanism or listener, because a rolling change of those reaches them one by one.
	ownPrincipal func() string
}

func (b *builder) superUserGuard(ownPrincipal func() string) superUserGuard {
	if !b.all.HasAuthorizer() {
		return superUserGuard{}
	}
	return superUserGuard{superUsers: b.all.SuperUsers(), credentials: b.m.Users, ownPrincipal: ownPrincipal}
}

// check takes a principal whose token or ticket is valid, so the client may learn the cause.
func (g superUserGuard) check(principal string) error {
	user := strings.TrimPrefix(principal, userPrefix)
	hasPassword := func(m *SCRAM) bool { return g.credentials.find(m, user) != nil }
	if !slices.Contains(g.superUsers, principal) || !slices.ContainsFunc(SCRAMs, hasPassword) || principal == g.ownPrincipal() {
		return nil
	}
	return publicError("Authentication failed: " + principal + " is a super user with a SCRAM password, and cannot log in with " +
		"a token or a ticket. Log in with that password, or under another name")
}

// ownTokenPrincipal returns superUserGuard.ownPrincipal for OAUTHBEARER. Only a token shows the name that a
// provider gives its client, so the function obtains one until it has succeeded once.
func (b *builder) ownTokenPrincipal(l login, v *oauth.Validator) func() string {
	client := b.client(oauthName)
	// Kafka needs a name in every entry for unsigned tokens, and its manual has "admin".
	if client.text(serverHandlerKey) == config.OAuthUnsecuredClass && !b.admitsNodes() {
		return func() string { return "" }
	}

	var known atomic.Pointer[string]
	return func() string {
		if principal := known.Load(); principal != nil {
			return *principal
		}

		source, err := client.tokensOf(l)
		if err != nil { // the entry has no login
			return ""
		}
		ctx, cancel := context.WithTimeout(context.Background(), providerTimeout)
		defer cancel()
		token, err := source(ctx)
		if err != nil {
			return ""
		}
		bearer, err := v.Validate(token, time.Now())
		if err != nil {
			return ""
		}

		principal := userOf(bearer).Principal
		known.Store(&principal)
		return principal
	}
}
