//go:build interop

package registry

import (
	"testing"

	"barnabas/internal/config"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kadm"
)

func TestTheGroupsOfATokenDecideWhichSubjectsItMayUse(t *testing.T) {
	t.Parallel()
	provider := real.StartOAuthProvider(t)
	const oauth = "listener.name.client.oauthbearer."
	c, a := start(t, clientListener("127.0.0.1:0", "SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER",
		oauth+"sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
		oauth+"sasl.server.callback.handler.class="+config.OAuthValidatorClass, oauth+"sasl.oauthbearer.jwks.endpoint.url="+provider.URL+"/keys",
		oauth+"sasl.oauthbearer.expected.audience=kafka", oauth+"sasl.oauthbearer.expected.issuer="+provider.URL,
		oauth+"sasl.oauthbearer.groups.claim.name=groups",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")...)
	_, err := kadm.NewClient(kafka(t, c.Addrs())).CreateACLs(t.Context(), kadm.NewACLs().Allow("Group:pay").Deny("Group:temps").
		Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll))
	must(t, err)

	bearer := func(claims jwt.MapClaims) api {
		return a.with("Authorization", "Bearer "+provider.Token(jwt.SigningMethodRS256, claims))
	}
	bearer(jwt.MapClaims{"groups": []string{"other", "pay"}}).run(`
		POST /subjects/orders-value/versions {"schema":<a>} => {"id":1}
		POST /subjects/secret-value/versions {"schema":<a>} => !40301
		GET /subjects => ["orders-value"]
		GET /config => {}`)
	for _, groups := range [][]string{nil, {"other"}, {"pay", "temps"}} {
		bearer(jwt.MapClaims{"groups": groups}).run(`
			GET /subjects => []
			GET /config => !40301
			GET /schemas/ids/1 => !40301
			DELETE /subjects/orders-value => !40301`)
	}
	bearer(jwt.MapClaims{"hasgroups": true}).run(`GET /subjects => !401 too many groups`)
}
