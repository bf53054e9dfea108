package security

import (
	"strings"

	"barnabas/internal/security/oauth"
)

// warnOfUncheckedClaims names the claims that a validator accepts with any value. A provider signs
// the tokens of all its applications with the same keys, and some those of all their tenants.
// It is no error, because Kafka 3.9 starts with such a listener.
func (b *builder) warnOfUncheckedClaims(v *oauth.Validator) {
	var claims, keys []string
	if v.Issuer == "" {
		claims = append(claims, "from any issuer")
		keys = append(keys, issuerKey)
	}
	if len(v.Audience) == 0 {
		claims = append(claims, "for any application")
		keys = append(keys, audienceKey)
	}

	if keys != nil {
		b.warn("OAUTHBEARER accepts tokens " + strings.Join(claims, " and ") + " if the provider's keys have signed them; set " + strings.Join(keys, " and "))
	}
}
