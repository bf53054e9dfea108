package config

import (
	"strings"
	"testing"
)

func TestMechanismKeysHaveNoClusterDefault(t *testing.T) {
	for _, setting := range []string{"plain.sasl.jaas.config=x", "listener.name.a.oauthbearer.sasl.oauthbearer.expected.issuer=x"} {
		if _, err := mustBroker(t, nil).Alter(nil, pairs(setting), Machine{}); err == nil || First(err).Kind != NeedsBroker {
			t.Errorf("%s as a cluster default: error = %v, want NeedsBroker", setting, err)
		}
	}
}

func TestDynamicPluginWithoutListenerPrefixIsRejected(t *testing.T) {
	b, _ := mustBroker(t, nil).WithStored(pairs("plain.sasl.server.callback.handler.class=com.example.Handler"), nil)
	if err := b.CheckListenerClasses("A"); err == nil || !strings.Contains(err.Error(), "com.example.Handler") {
		t.Errorf(`stored callback handler: error = %v, want "com.example.Handler"`, err)
	}
}

func TestUnresolvableIssuerIsNotSkipped(t *testing.T) {
	const key = "listener.name.sasl_ssl.oauthbearer.sasl.oauthbearer.expected.issuer"
	b, _ := mustBroker(t, pairs("listeners=PLAINTEXT://a:1,SASL_SSL://a:2")).WithStored(pairs(key+"=${env:UNDECLARED}"), nil)
	if got := keysOf(b.UnappliedAccess()); got != key {
		t.Errorf("unapplied access properties = %q, want %q", got, key)
	}
}

func TestScopedIgnoresEmptyPrefixes(t *testing.T) {
	b := mustBroker(t, pairs("ssl.keystore.location=a .ssl.keystore.location=b listener.name..ssl.keystore.location=c"))
	if got, _ := b.Scoped("", "")("ssl.keystore.location"); got != "a" {
		t.Errorf(`ssl.keystore.location without a prefix = %q, want "a"`, got)
	}
}
