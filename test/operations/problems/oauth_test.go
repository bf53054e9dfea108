//go:build interop

package problems

import (
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const oauthModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"

// withOAuth gives each node a listener that validates the provider's tokens, at the next address.
func withOAuth(provider *real.OAuthProvider, nextAddress func() string) fixture.Option {
	return func(_ testing.TB, n *fixture.Node) {
		address := nextAddress()
		n.Properties = append(n.Properties,
			"listeners=PLAINTEXT://"+n.Addr+",CONTROLLER://"+n.Controller+",OAUTH://"+address,
			"advertised.listeners=PLAINTEXT://"+n.Addr+",OAUTH://"+address, "inter.broker.listener.name=PLAINTEXT",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OAUTH:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=OAUTHBEARER", "listener.name.oauth.oauthbearer.sasl.jaas.config="+oauthModule,
			"listener.name.oauth.oauthbearer.sasl.server.callback.handler.class="+config.OAuthValidatorClass,
			"sasl.oauthbearer.jwks.endpoint.url="+provider.URL+"/keys", "sasl.oauthbearer.expected.audience=kafka",
			"sasl.oauthbearer.expected.issuer="+provider.URL, "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=200")
	}
}

//tier:release runs a cluster to check a report
func TestAListenerWithoutOAuthKeysStopsARollingRestart(t *testing.T) {
	t.Parallel()
	provider := real.StartOAuthProvider(t)
	address := "127.0.0.1:" + real.FreePort(t)
	o := observe(t, 1, fixture.With(roomyDisk), withOAuth(provider, func() string { return address }))
	n := o.Node(1)
	client := func(secret string) fixture.User {
		return o.At(address).As([]string{
			"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", "sasl.jaas.config=" + oauthModule,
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

//tier:release runs a cluster to check a report
func TestOnlyANodeWithoutOAuthKeysMayRestartWhileTheProviderIsDown(t *testing.T) {
	t.Parallel()
	provider := real.StartOAuthProvider(t)
	c := fixture.Start(t, 3, fixture.With(roomyDisk, real.PatientPeers),
		withOAuth(provider, func() string { return "127.0.0.1:" + real.FreePort(t) }))
	awaitCheck := func(n *fixture.Node, want string) {
		t.Helper()
		real.Until(t, patience, "check-config prints "+want, func() bool {
			output, _ := checkConfig(t, n).CombinedOutput()
			return strings.Contains(string(output), want)
		})
	}

	t.Log("a rolling restart with right clocks and a working provider raises nothing")
	c.Roll("")
	for _, n := range c.Nodes {
		n.AwaitInSync(t)
		fixture.Lacks(t, n.Output(), "JWKS refresh failed", "clock is ahead", "clock is behind")
	}
	fixture.Lacks(t, c.Await("status --output json", `"healthy"`), "oauth-keys-missing", "clock-")

	provider.Unavailable.Store(true)
	c.Node(1).Stop()
	c.Node(1).Launch(t)
	c.Node(1).AwaitPage(t, "/readyz", "ok\n")
	c.Await("status", "listener OAUTH of broker 1 rejects every OAuth token")
	awaitCheck(c.Node(1), "Broker 1 can be replaced now.")

	output, err := checkConfig(t, c.Node(2)).CombinedOutput()
	if err == nil {
		t.Errorf("check-config of a node with keys succeeded, want a failure:\n%s", output)
	}
	fixture.Contains(t, string(output), "a restart would drop this broker's keys too")

	provider.Unavailable.Store(false)
	awaitCheck(c.Node(2), "Broker 2 can be replaced now.")
}
