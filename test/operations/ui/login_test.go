//go:build interop

package ui

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestPeopleWhoLogInSeeOnlyWhatTheirACLsAllow(t *testing.T) {
	t.Parallel()
	const token = "a-token-of-enough-length"
	const adminPassword = `a "quoted" \ secret`
	// The UI's own principal may do everything, so whatever leaks from it would show.
	own := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512",
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="ui" password="ui-secret";`,
		"basic.auth.user.info=ui:ui-secret")
	sasl := "127.0.0.1:" + real.FreePort(t)
	broker := real.Barnabas(t, 1, brokerProperties(1,
		"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"super.users=User:ANONYMOUS;User:admin;User:ui", "schema.registry.listen=127.0.0.1:0",
		"ui.listen=127.0.0.1:0", "ui.login=true", "ui.allow.writes=true", "ui.command.config="+own,
		"ui.token.file="+writeFile(t, token), "ui.tls.cert.file="+real.PEM(t).Server)...)
	operator := fixture.UserOf(t, broker.Addr)
	operator.Run("users create ui --password-file " + writeFile(t, "ui-secret\n"))
	operator.Run("users create admin --password-file " + writeFile(t, adminPassword))
	barnabas(t, "zookeeper-shell %s create /consumers/legacy", broker.Keeper)

	settings := []string{"UI=" + urlOf(broker.Process), "TOKEN=" + token, "admin=" + adminPassword}
	secrets := []string{token, "ui-secret"}
	for name, topic := range map[string]string{"alice": "apples", "bob": "bananas"} {
		operator.Run("topics create --topic " + topic)
		grants := fmt.Sprintf("--produce %s --consume %[1]s --group %[1]s-readers --produce %s.*", topic, name)
		var created struct{ Password string }
		must(t, json.Unmarshal([]byte(operator.Run("users create "+name+" --output json "+grants)), &created))
		settings = append(settings, name+"="+created.Password)
		secrets = append(secrets, created.Password)

		user := fixture.UserOf(t, sasl).As([]string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512",
			fmt.Sprintf(`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;`,
				name, created.Password)})
		user.Await("topics list", topic)
		schema := filepath.Join(t.TempDir(), "fruit.avsc")
		must(t, os.WriteFile(schema, []byte(`{"type":"record","name":"`+topic+`","fields":[{"name":"note","type":"string"}]}`), 0o600))
		producer := user.Command("console-producer --topic " + topic + " --property value.format=schema --property value.schema.file=" + schema)
		producer.Stdin = strings.NewReader(`{"note":"ripe ` + topic + `"}` + "\n")
		real.Run(t, time.Minute, producer)
		user.Run(fmt.Sprintf("console-consumer --topic %s --group %[1]s-readers --from-beginning --max-messages 1", topic))
	}

	browse(t, "login.js", settings...)

	for user, outcome := range map[string]string{"alice": "success", "bob": "denied"} {
		line := regexp.MustCompile(`audit.*principal=User:` + user + ` .*action=CreateTopics .*resource=alice.new outcome=` + outcome)
		real.Until(t, time.Minute, "the audit log names "+user, func() bool { return line.MatchString(broker.Output()) })
	}
	for _, secret := range secrets {
		if strings.Contains(broker.Output(), secret) {
			t.Errorf("the broker's log contains the secret %s", secret)
		}
	}
}
