//go:build interop

package startup

import (
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestStartAndCheckConfigRejectAFileThatAdmitsStrangers(t *testing.T) {
	t.Parallel()
	const oauth = `listeners=PLAINTEXT://{addr1},SASL_PLAINTEXT://{addr2}
		sasl.enabled.mechanisms=OAUTHBEARER
		oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
	`
	const handler = "oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
	const validating = oauth + handler + "\nsasl.oauthbearer.jwks.endpoint.url=http://127.0.0.1:1/keys\n"
	for file, line := range map[string]string{
		oauth:      handler,
		validating: "sasl.oauthbearer.expected.issuer",
		validating + "sasl.oauthbearer.expected.issuer=idp":                                       "sasl.oauthbearer.expected.audience",
		"listeners=PLAINTEXT://{addr1},SSL://{addr2}\nlistener.name.SSL.ssl.client.auth=required": "listener.name.ssl.ssl.client.auth=required",
	} {
		s := newSite(t)
		s.write("server.properties", file)
		for _, command := range []string{"start", "check-config"} {
			s.contains(s.fail(command+" server.properties"), line)
		}
	}
}

func TestAStoredRestrictionThatIsIgnoredFailsTheCheckUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	const key = "authorizer.class.nam"
	const line = key + "=kafka.security.authorizer.AclAuthorizer"
	s := newSite(t)
	s.zk = real.StartKeeper(t).Addr
	b := real.Barnabas(t, 1, "zookeeper.connect="+s.zk)
	u := fixture.UserOf(t, b.Addr)
	u.Fails("configs --alter --broker 1 --add-config "+line, "would be ignored")

	// A broker that did not start could not be asked to delete the key.
	b.Stop()
	s.run(`zookeeper-shell {zk} create /config/brokers/1 {"version":1,"config":{"` + key + `":"kafka.security.authorizer.AclAuthorizer"}}`)
	b.Restart(t)
	s.write("server.properties", "zookeeper.connect={zk}\nlisteners=PLAINTEXT://"+b.Addr+"\nlog.dirs="+b.Dir)
	s.contains(s.fail("check-config server.properties --cluster"), "blocker:", key+" restricts access")

	u.Run("configs --alter --broker 1 --delete-config " + key)
	s.contains(s.run("check-config server.properties --cluster"), "can be replaced now")
}
