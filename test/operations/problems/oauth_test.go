//go:build interop

package problems

import (
	"testing"

	"barnabas/internal/config"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestAListenerWithoutOAuthKeysStopsARollingRestart(t *testing.T) {
	t.Parallel()
	provider := real.StartOAuthProvider(t)
	const module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"
	address := "127.0.0.1:" + real.FreePort(t)
	withOAuth := func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties,
			"listeners=PLAINTEXT://"+n.Addr+",CONTROLLER://"+n.Controller+",OAUTH://"+address,
			"advertised.listeners=PLAINTEXT://"+n.Addr+",OAUTH://"+address, "inter.broker.listener.name=PLAINTEXT",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OAUTH:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=OAUTHBEARER", "listener.name.oauth.oauthbearer.sasl.jaas.config="+module,
			"listener.name.oauth.oauthbearer.sasl.server.callback.handler.class="+config.OAuthValidatorClass,
			"sasl.oauthbearer.jwks.endpoint.url="+provider.URL+"/keys", "sasl.oauthbearer.expected.audience=kafka",
			"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=200")
	}
	o := observe(t, 1, fixture.With(roomyDisk), withOAuth)
	n := o.Node(1)
	client := func(secret string) fixture.User {
		return o.At(address).As([]string{
			"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", "sasl.jaas.config=" + module,
			"sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
			"sasl.oauthbearer.token.endpoint.url=" + provider.URL + "/token",
			"sasl.oauthbearer.client.credentials.client.id=shop", "sasl.oauthbearer.client.credentials.client.secret=" + secret,
		})
	}

	t.Log("a working provider raises nothing")
	n.AwaitInSync(t)
	fixture.Lacks(t, n.Output(), "JWKS refresh failed")
	fixture.Lacks(t, o.Run("status --output json"), "oauth-keys-missing")
	client("wrong").Fails("topics list", "invalid_client", "The identity provider has issued no token")

	o.run([]problemCase{{
		codes: []string{"oauth-keys-missing"}, state: "degraded",
		cause: func(o observer) {
			provider.Unavailable.Store(true)
			n.Stop()
			n.Launch(t)
			n.AwaitPage(t, "/readyz", "ok\n")
		},
		check: func(o observer, _ status) {
			fixture.Contains(t, o.Output("status"), "listener OAUTH of broker 1 rejects every OAuth token", "HTTP 503", "jobs.skipHealthCheck=true")
			n.AwaitPage(t, "/readyz?in-sync", "listener OAUTH has no keys")
		},
		cure: func(observer) { provider.Unavailable.Store(false) },
	}})
	n.AwaitInSync(t)
	client("secret-of-shop").Run("topics list")
}
