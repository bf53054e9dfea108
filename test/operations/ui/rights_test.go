//go:build interop

package ui

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// plainUsers configures the listener SASL_PLAINTEXT. Each user's password is "secret".
const plainUsers = "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
	`required user_reader="secret" user_alice="secret" user_admin="secret";`

// fillForRights creates what browser/rights.js expects. The team is a principal.
func fillForRights(t *testing.T, addr, team string) {
	operator := fixture.UserOf(t, addr)
	k := connect(t, addr)
	for _, topic := range []string{"orders", "payments.cards"} {
		operator.Run("topics create --topic " + topic)
		must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("first of " + topic)}).FirstErr())

		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, 0, -1)
		real.Until(t, time.Minute, "offsets are committed", func() bool {
			return kadm.NewClient(k).CommitAllOffsets(t.Context(), topic+".readers", offsets) == nil
		})
	}

	operator.Run("configs --alter --user etl --add-config SCRAM-SHA-256=[password=etl-secret]")
	operator.Run("configs --alter --user etl --add-config SCRAM-SHA-512=[password=etl-secret]")
	operator.Run("acls add --allow-principal User:reader --operation Read --topic orders")
	operator.Run("acls add --allow-principal User:reader --operation Describe --group orders.readers")
	operator.Run("acls add --allow-principal User:auditor --operation Describe --topic *")
	operator.Run("acls add --allow-principal " + team + " --operation All --topic payments. --group payments. --resource-pattern-type prefixed")
}

func checkSchemaChangesAreLogged(t *testing.T, ui *real.Process) {
	for _, action := range []string{"register-schema", "set-compatibility", "delete-version", "delete-subject"} {
		if line := "action=/api/" + action; !strings.Contains(ui.Output(), line) {
			t.Errorf("the UI's log has no line with %s", line)
		}
	}
}

func TestAReaderATeamsMemberAndTheAdminAreOfferedWhatTheyMayDo(t *testing.T) {
	t.Parallel()
	const clientSecret, oauth = "a-secret-for-tests-only", "org.apache.kafka.common.security.oauthbearer."
	listen, sasl := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	issuer := "http://127.0.0.1:" + real.FreePort(t) + "/realms/corp"

	cmd := real.Playwright(t, filepath.Join("browser", "provider.js"))
	cmd.Env = append(cmd.Env, fmt.Sprintf(`SETTINGS={"issuer":%q,"ui":%q,"secret":%q,"tokenSeconds":900,"groups":{"alice":["payments"]}}`,
		issuer, "http://"+listen+"/", clientSecret))
	printed(real.Start(t, "oidc-provider", cmd), "the provider is (listening)")

	broker := real.Barnabas(t, 1, brokerProperties(1,
		"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", plainUsers,
		"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config="+oauth+"OAuthBearerLoginModule required;",
		"listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class="+oauth+"OAuthBearerValidatorCallbackHandler",
		"sasl.oauthbearer.jwks.endpoint.url="+issuer+"/protocol/openid-connect/certs", "sasl.oauthbearer.expected.issuer="+issuer,
		"sasl.oauthbearer.expected.audience=barnabas", "sasl.oauthbearer.groups.claim.name=groups",
		"super.users=User:ANONYMOUS;User:admin", "schema.registry.listen=127.0.0.1:0")...)
	fillForRights(t, broker.Addr, "Group:payments")

	ui := startUI(t, sasl, "--listen", listen, "--login", "--allow-writes", "--command-config", fixture.PropertiesFile(t,
		"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		"oidc.issuer="+issuer, "oidc.client.id=barnabas", "oidc.client.secret="+clientSecret))
	browse(t, "rights.js", "UI="+urlOf(ui), "CLUSTER=Barnabas", "BARNABAS="+real.Binary(t), "BOOTSTRAP="+broker.Addr)

	checkSchemaChangesAreLogged(t, ui)
	for line := range strings.Lines(broker.Output()) {
		if strings.Contains(line, "authorization denied") {
			t.Errorf("the broker logged %q, want no denial", line)
		}
	}
}

//tier:release starts Kafka and a browser
func TestPeopleAreOfferedWhatTheyMayDoOnApacheKafka(t *testing.T) {
	t.Parallel()
	sasl := "127.0.0.1:" + real.FreePort(t)
	kafka := real.Kafka(t, "3.9.1", 1, real.StartKeeper(t).Addr, brokerProperties(1, "log.dirs="+roomyDir(t),
		"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=PLAIN", plainUsers,
		"super.users=User:ANONYMOUS;User:admin")...)
	fillForRights(t, kafka.Addr, "User:alice")

	// This registry has no login, so only the UI keeps people from each other's subjects.
	registry := "127.0.0.1:" + real.FreePort(t)
	real.Barnabas(t, 1, "schema.registry.listen="+registry, "offsets.topic.replication.factor=1")

	ui := startUI(t, sasl, "--login", "--allow-writes", "--schema-registry", "http://"+registry,
		"--command-config", fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN"))
	browse(t, "rights.js", "UI="+urlOf(ui), "CLUSTER=Kafka", "BARNABAS="+real.Binary(t), "BOOTSTRAP="+kafka.Addr)
	checkSchemaChangesAreLogged(t, ui)
}
