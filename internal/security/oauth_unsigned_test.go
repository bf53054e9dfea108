package security

import (
	"strings"
	"testing"

	"barnabas/internal/config"
)

const (
	oauthEntryKey   = "listener.name.s.oauthbearer.sasl.jaas.config"
	oauthHandlerKey = "listener.name.s.oauthbearer." + serverHandlerKey
	unsignedTokens  = oauthHandlerKey + "=" + config.OAuthUnsecuredClass
)

// oauthBroker has OAUTHBEARER on the listener S, without a callback handler.
func oauthBroker(t *testing.T, properties ...string) *config.Broker {
	t.Helper()
	return broker(t, append([]string{"sasl.enabled.mechanisms=OAUTHBEARER", oauthEntryKey + "=" + oauthModule + " required;"}, properties...)...)
}

func TestUnsignedTokensNeedTheirHandlerByName(t *testing.T) {
	for _, property := range []string{
		issuerKey + "=",
		jwksURLKey + "=file:/keys",
		oauthHandlerKey + "=",
		oauthHandlerKey + "=org.apache.kafka.common.security.authenticator.SaslServerCallbackHandler",
		"listener.name.other.oauthbearer." + serverHandlerKey + "=" + config.OAuthUnsecuredClass,
		"listener.name.s.plain." + serverHandlerKey + "=" + config.OAuthUnsecuredClass,
		oauthEntryKey + "=" + oauthModule + ` required unsecuredLoginStringClaim_sub="admin";`,
		oauthEntryKey + "=" + oauthModule + ` required oauth.jwks.endpoint.uri="file:/keys";`,
	} {
		_, err := Check(oauthBroker(t, property))
		for _, line := range []string{oauthHandlerKey + "=" + config.OAuthValidatorClass, unsignedTokens} {
			if err == nil || !strings.Contains(err.Error(), line) {
				t.Errorf("%s: error = %v, want one that gives the line %s", property, err, line)
			}
		}

		if warnings, err := Check(oauthBroker(t, property, unsignedTokens)); err != nil || len(warnings) != 1 {
			t.Errorf("%s with the handler for unsigned tokens: error = %v, warnings = %v; want no error and one warning", property, err, warnings)
		}
	}
}
