package security

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/config"
)

const (
	oauthEntryKey    = "listener.name.s.oauthbearer.sasl.jaas.config"
	unsecuredHandler = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
)

// oauthBroker has OAUTHBEARER on the listener S, without a callback handler.
func oauthBroker(t *testing.T, properties ...string) *config.Broker {
	t.Helper()
	return broker(t, append([]string{"sasl.enabled.mechanisms=OAUTHBEARER", oauthEntryKey + "=" + oauthModule + " required;"}, properties...)...)
}

func TestIgnoredValidationSettingsStopAListenerForUnsignedTokens(t *testing.T) {
	named := map[string]string{} // what the error names, by property
	for _, prefix := range []string{
		"listener.name.S.oauthbearer.", "listener.name.s.OAUTHBEARER.", "listener.name.S.OAuthBearer.", "listener.name.S.",
		"OAUTHBEARER.", "LISTENER.NAME.s.",
	} {
		for key, value := range map[string]string{
			serverHandlerKey: config.OAuthValidatorClass, jwksURLKey: "file:/hidden", issuerKey: "hidden", audienceKey: "hidden",
			"sasl.jaas.config": oauthModule + ` required oauth.jwks.endpoint.uri="file:/hidden";`,
		} {
			named[prefix+key+"="+value] = prefix + key
		}
	}
	named[strings.ToUpper(issuerKey)+"=hidden"] = strings.ToUpper(issuerKey)
	for _, option := range []string{
		"oauth.jwks.endpoint.uri", "oauth.introspection.endpoint.uri", "oauth.valid.issuer.uri", "oauth.check.audience",
		"oauth.custom.claim.check", jwksURLKey,
	} {
		named[oauthEntryKey+"="+oauthModule+" required "+option+`="hidden";`] = option
	}

	for property, want := range named {
		_, err := Check(oauthBroker(t, property))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: got %v, want an error that names %s and no value", property, err, want)
		}

		explicit := "listener.name.s.oauthbearer." + serverHandlerKey + "=" + unsecuredHandler
		if _, err := Check(oauthBroker(t, property, explicit)); err != nil {
			t.Errorf("%s with the handler for unsigned tokens: got %v, want no error", property, err)
		}
	}
}

func TestStrimzisOptionsInAJAASFileStopAListenerForUnsignedTokens(t *testing.T) {
	path := filepath.Join(t.TempDir(), "jaas.conf")
	text := `KafkaServer { OAuthBearerLoginModule required; OAuthBearerLoginModule required oauth.valid.issuer.uri="issuer"; };`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	c := oauthBroker(t, oauthEntryKey+"=").WithJVM(config.ParseJVMOptions("-Djava.security.auth.login.config=" + path))
	if _, err := Check(c); err == nil || !strings.Contains(err.Error(), "oauth.valid.issuer.uri in section KafkaServer") {
		t.Errorf("got %v, want an error that names the option and its section", err)
	}
}

func TestSettingsThatAskForNoValidationLeaveUnsignedTokensOn(t *testing.T) {
	for _, property := range []string{
		"listener.name.PLAINTEXT.oauthbearer." + jwksURLKey + "=file:/keys",
		"listener.name.S.PLAIN." + serverHandlerKey + "=" + config.OAuthValidatorClass,
		"listener.name.S.oauthbearer." + serverHandlerKey + "=" + unsecuredHandler,
		"listener.name.S.oauthbearer." + issuerKey + "=",
		oauthEntryKey + "=" + oauthModule + ` required oauth.client.id="a" oauth.token.endpoint.uri="file:/token" oauth.check.audience="false";`,
	} {
		warnings, err := Check(oauthBroker(t, property))
		if err != nil || len(warnings) != 1 {
			t.Errorf("%s: got %v and the warnings %v, want no error and one warning", property, err, warnings)
		}
	}
}
