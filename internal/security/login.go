package security

import (
	"errors"
	"fmt"

	"barnabas/internal/config"
	"barnabas/internal/security/jaas"
	"barnabas/internal/security/kerberos"
)

// ErrMechanism means that a SASL mechanism is not one of Kafka's five.
var ErrMechanism = errors.New("unsupported SASL mechanism; use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, GSSAPI or OAUTHBEARER")

const (
	plainName  = "PLAIN"
	gssapiName = "GSSAPI"
	oauthName  = "OAUTHBEARER"

	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
	oauthModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
)

// loginModule returns the JAAS module of a mechanism, or "" if it is unknown.
func loginModule(mechanism string) string {
	return map[string]string{
		plainName: plainModule, "SCRAM-SHA-256": scramModule, "SCRAM-SHA-512": scramModule,
		gssapiName: kerberos.LoginModule, oauthName: oauthModule,
	}[mechanism]
}

// login is the JAAS configuration that applies to a mechanism.
type login struct {
	entries  []jaas.Entry
	source   string // where they are, or should be
	fromFile bool
}

// findLogin takes a sasl.jaas.config property if it is set, and otherwise the
// first of these sections that the JAAS file has.
func findLogin(text, key string, jvm config.JVMOptions, sections ...string) (login, error) {
	if text != "" {
		e, err := jaas.ParseEntry(text)
		if err != nil {
			return login{}, fmt.Errorf("%s: %w", key, err)
		}
		return login{entries: []jaas.Entry{e}, source: key}, nil
	}
	file, err := jaas.Load(jvm.Property)
	for _, name := range sections {
		if len(file[name]) > 0 {
			return login{file[name], "section " + name + " of " + jvm.Property(jaas.FileProperty), true}, nil
		}
	}
	return login{source: fmt.Sprintf("%s is not set, and KAFKA_OPTS=-D%s names no file with a section %s",
		key, jaas.FileProperty, sections[len(sections)-1])}, err
}

// entry returns the first entry with the module of a mechanism.
func (l login) entry(mechanism string) (jaas.Entry, error) {
	for _, e := range l.entries {
		if e.Is(loginModule(mechanism)) {
			return e, nil
		}
	}
	return jaas.Entry{}, l.missing(mechanism)
}

func (l login) missing(mechanism string) error {
	return fmt.Errorf("%s: the SASL mechanism %s needs an entry of %s", l.source, mechanism, loginModule(mechanism))
}
