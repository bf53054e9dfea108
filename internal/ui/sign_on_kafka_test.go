//go:build interop

package ui

import (
	"net/http"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/test/support/openid"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
)

func TestNobodySignsInToKafkaWithAPrincipalThatNamesTheClient(t *testing.T) {
	provider := openid.Start(t)
	provider.Set(openid.Behavior{Claims: jwt.MapClaims{"azp": openid.ClientID}})
	byClient, byPerson := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	properties := []string{
		"listeners=PLAINTEXT://{addr},AZP://" + byClient + ",SUB://" + byPerson,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,AZP:SASL_PLAINTEXT,SUB:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + provider.URL + "/keys",
		"sasl.oauthbearer.expected.issuer=" + provider.URL, "sasl.oauthbearer.expected.audience=" + openid.ClientID,
		"delegation.token.secret.key=secret",
	}
	for _, claim := range []string{"azp", "sub"} {
		prefix := "listener.name." + claim + ".oauthbearer."
		properties = append(properties, prefix+subjectClaimKey+"="+claim, prefix+"sasl.server.callback.handler.class="+config.OAuthValidatorClass,
			prefix+"sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=broker;")
	}
	real.Kafka(t, "3.9.1", 1, real.StartKeeper(t).Addr, properties...)
	c := signOnCluster{provider: provider}

	c.signOn(t, c.serve(t, byPerson, nil), "alice")

	const reason = "everybody who signs in User:barnabas"
	if status, body := c.trySignOn(t, c.serve(t, byClient, nil), "alice"); status != http.StatusUnauthorized || !strings.Contains(body, reason) {
		t.Errorf("a login where the principal is the client = %d %s, want 401 and %q", status, body, reason)
	}
}
