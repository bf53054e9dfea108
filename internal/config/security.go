package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const securityPackage = "org.apache.kafka.common.security."

// OAuthValidatorClass is Kafka's callback handler for signed OAuth tokens.
const OAuthValidatorClass = securityPackage + "oauthbearer.OAuthBearerValidatorCallbackHandler"

// OAuthUnsecuredClass is Kafka's callback handler for unsigned tokens, which believes whatever they claim.
const OAuthUnsecuredClass = securityPackage + "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"

// LegacyPrincipalBuilder was removed in Kafka 3.0. It applies no mapping rules to
// certificates, and otherwise equals the default.
const LegacyPrincipalBuilder = securityPackage + "auth.DefaultPrincipalBuilder"

// securityClasses are the properties that name a Java class which takes part in
// authentication, with the classes of Kafka's own that are built in here.
var securityClasses = []struct {
	key     string
	builtin []string // under securityPackage
}{
	{"principal.builder.class", []string{"authenticator.DefaultKafkaPrincipalBuilder", "auth.DefaultPrincipalBuilder"}},
	{"ssl.engine.factory.class", []string{"ssl.DefaultSslEngineFactory"}},
	{"sasl.server.callback.handler.class", []string{
		"authenticator.SaslServerCallbackHandler", "plain.internals.PlainServerCallbackHandler", "scram.internals.ScramServerCallbackHandler",
		"oauthbearer.OAuthBearerValidatorCallbackHandler", "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
		"oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
	}},
	{loginHandlerKey, []string{
		"oauthbearer.OAuthBearerLoginCallbackHandler", "oauthbearer.secured.OAuthBearerLoginCallbackHandler",
		"oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler",
	}},
}

const loginHandlerKey = "sasl.login.callback.handler.class"

// CheckClass rejects a property, with any prefix, that names an authentication
// plugin other than Kafka's own.
func CheckClass(key, class string) error {
	for _, c := range securityClasses {
		if trim(class) == "" || key != c.key && !strings.HasSuffix(key, "."+c.key) {
			continue
		}
		if name, ok := strings.CutPrefix(trim(class), securityPackage); !ok || !slices.Contains(c.builtin, name) {
			return fmt.Errorf("%s: the Java class %s takes part in authentication and cannot be loaded; only Kafka's own classes are built in", key, trim(class))
		}
	}
	return nil
}

// checkServerClass is CheckClass for what decides who a broker's clients are. A
// login handler matters only where the broker logs in with it.
func checkServerClass(key, class string) error {
	prefixed := strings.HasPrefix(key, listenerPrefix)
	if _, base := mechanismKey(key); strings.HasSuffix(key, loginHandlerKey) || !prefixed && base == "" && brokerTable.get(key) == nil {
		return nil
	}
	return CheckClass(key, class)
}

// checkSecurity checks the static properties only. A stored dynamic value that
// failed here would be skipped, and the broker would serve without the plugin:
// package security rejects those through [Broker.CheckListenerClasses].
func (b *Broker) checkSecurity(p *problems) {
	for key, text := range b.static {
		if err := checkServerClass(key, text); err != nil {
			p.add(Conflict, key, err.Error())
		}
	}
}

// CheckListenerClasses rejects the authentication plugins that are set dynamically
// for a listener.
func (b *Broker) CheckListenerClasses(listener string) (err error) {
	for _, key := range slices.Sorted(maps.Keys(b.set)) {
		_, dynamic := b.perBroker[key]
		if dynamic && (listenerOf(key) == "" || strings.HasPrefix(key, listenerPrefix+strings.ToLower(listener)+".")) {
			err = errors.Join(err, checkServerClass(key, b.set[key]))
		}
	}
	return err
}

// Scoped returns a lookup of the properties that are set, as text and without
// defaults. A key with the prefix of the mechanism takes precedence over one with
// the prefix of the listener, and that over the plain key. Both names may be "".
func (b *Broker) Scoped(listener, mechanism string) func(key string) (string, bool) {
	prefixes := scopePrefixes(listener, mechanism)
	return func(key string) (string, bool) {
		for _, prefix := range prefixes {
			if text, ok := b.set[prefix+key]; ok {
				return trim(text), true
			}
		}
		return "", false
	}
}

// scopePrefixes returns the prefixes of a listener and a mechanism, in order of precedence.
func scopePrefixes(listener, mechanism string) []string {
	prefixes := []string{""}
	if listener != "" {
		prefixes = []string{listenerPrefix + strings.ToLower(listener) + ".", ""}
	}
	if m := strings.ToLower(mechanism) + "."; mechanism != "" {
		prefixes = append([]string{prefixes[0] + m, m}, prefixes...)
	}
	return prefixes
}

// scopedDefinition is brokerDefinition, but also finds the keys with a mechanism
// prefix that DescribeConfigs treats as unknown.
func scopedDefinition(name string) *Definition {
	if mechanism, base := mechanismKey(name); mechanism != "" {
		return brokerTable.get(base)
	}
	return brokerDefinition(name)
}

// TokenSecret returns the key of delegation tokens, or "" if they are disabled.
func (b *Broker) TokenSecret() string {
	return cmp.Or(b.String("delegation.token.secret.key"), b.String("delegation.token.master.key"))
}
