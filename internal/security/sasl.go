package security

import (
	"slices"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security/acl"
	"barnabas/internal/security/kerberos"
	"barnabas/internal/security/oauth"

	"github.com/twmb/franz-go/pkg/sasl"
)

// saslSettings are the SASL settings of a listener. They are immutable.
type saslSettings struct {
	names      []string // in the order of sasl.enabled.mechanisms
	mechanisms []*mechanism
	maxReceive int
	login      sasl.Mechanism // towards other brokers; nil unless they use this listener
	principal  string         // of login, if it is known
	jwks       *oauth.Keys    // nil without signed OAuth tokens
}

// mechanism is an enabled mechanism of a listener.
type mechanism struct {
	name     string
	lifetime time.Duration // connections.max.reauth.ms; 0 is unlimited
	start    func() exchange
}

// identity is the result of an authentication.
type identity struct {
	principal string
	groups    *acl.Groups // as in User
	name      string      // as in User
	expires   time.Time   // of the credential; zero if it does not
	delegated bool        // by a delegation token
	revoked   func() bool // nil unless the mechanism is SCRAM
	// shortened returns how much earlier than at the login a delegation token now expires, and
	// whether it still exists. It is nil for other credentials.
	shortened func() (by time.Duration, exists bool)
}

func userIdentity(name string) *identity { return &identity{principal: userPrefix + name} }

// exchange is the server's side of one authentication.
type exchange interface {
	// next takes the client's next token, and returns an identity once the client
	// is authenticated. Only the text of a [publicError] may reach the client. A
	// response that comes with an error is sent before the failure (RFC 7628).
	next(token []byte, now time.Time) (response []byte, id *identity, err error)
}

// publicError is an error whose text the client may read.
type publicError string

func (e publicError) Error() string { return string(e) }

// sasl builds the settings that replace old, which may be nil.
func (b *builder) sasl(old *saslSettings) *saslSettings {
	s := &saslSettings{maxReceive: b.own.Int("sasl.server.max.receive.size")}
	own := b.all.String("sasl.mechanism.inter.broker.protocol")
	for _, name := range b.own.List("sasl.enabled.mechanisms") {
		if slices.Contains(s.names, name) {
			continue
		}
		s.names = append(s.names, name)
		l, ok := b.login(name)
		if !ok {
			continue
		}

		s.mechanisms = append(s.mechanisms, &mechanism{name, b.all.MaxReauth(b.listener.Name, name), b.exchange(name, l, s)})
		if err := config.CheckClass(loginHandlerKey, b.client(name).text(loginHandlerKey)); err != nil {
			b.warn(name + ": " + err.Error())
		}
		if b.interBroker() && name == own {
			s.login, s.principal = b.outgoing(name, l), passwordPrincipal(name, l)
		}
	}

	if len(s.names) == 0 {
		b.fail("sasl.enabled.mechanisms is empty")
	} else if b.interBroker() && !slices.Contains(s.names, own) {
		// Package config allows this only on the control plane listener, as Kafka does.
		b.warn("sasl.mechanism.inter.broker.protocol=" + own + " is not in sasl.enabled.mechanisms, so a controller that uses it cannot connect")
		if l, ok := b.login(own); ok {
			s.login = b.outgoing(own, l)
		}
	}

	if old != nil && s.jwks != nil {
		s.jwks.Inherit(old.jwks)
	}
	return s
}

// outgoing returns the broker's own login.
func (b *builder) outgoing(mechanism string, l login) sasl.Mechanism {
	m, err := b.client(mechanism).mechanism(mechanism, l)
	b.ok(err)
	return m
}

// client returns the properties as they apply to a mechanism of the listener.
func (b *builder) client(mechanism string) Client {
	return Client{Properties: b.all.Scoped(b.listener.Name, mechanism), JVM: b.all.JVM(),
		dial: b.m.o.Dial, logins: &b.m.logins, tickets: b.m.o.Tickets}
}

func (b *builder) login(mechanism string) (l login, ok bool) {
	if loginModule(mechanism) == "" {
		b.fail("sasl.enabled.mechanisms: %s: %w", mechanism, ErrMechanism)
		return l, false
	}
	text, key := b.all.MechanismProperty(b.listener.Name, mechanism, "sasl.jaas.config")
	l, err := findLogin(text, key, b.all.JVM(), strings.ToLower(b.listener.Name)+".KafkaServer", "KafkaServer")
	logsIn := b.interBroker() && mechanism == b.all.String("sasl.mechanism.inter.broker.protocol")
	if err != nil && text != "" && loginModule(mechanism) == scramModule && !logsIn {
		b.warn(err.Error()) // SCRAM users are in ZooKeeper, so nothing depends on the entry
		return l, true
	}
	for _, e := range l.entries {
		if !slices.ContainsFunc([]string{plainModule, scramModule, oauthModule, kerberos.LoginModule}, e.Is) {
			b.fail("%s: the login module %s is not supported: Java classes cannot be loaded", l.source, e)
			return l, false
		}
		if slices.ContainsFunc(commaList(b.all.JVM().Property(disallowedModulesProperty)), e.Is) {
			b.fail("%s: the login module %s is listed in -D%s", l.source, e, disallowedModulesProperty)
			return l, false
		}
	}
	return l, b.ok(err)
}

func (b *builder) exchange(mechanism string, l login, s *saslSettings) func() exchange {
	switch mechanism {
	case plainName:
		return b.plain(l)
	case gssapiName:
		return b.gssapi(l)
	case oauthName:
		v, err := b.oauthValidator(l)
		if b.ok(err) {
			s.jwks = v.Keys
		}
		guard := b.superUserGuard(b.ownTokenPrincipal(l, v))
		return func() exchange { return oauthExchange{v, guard} }
	}
	m := SCRAMs[slices.IndexFunc(SCRAMs, func(m *SCRAM) bool { return m.Name == mechanism })]
	users, tokens := b.m.Users, b.m.Tokens
	return func() exchange { return &scramExchange{m: m, credentials: users, tokens: tokens} }
}
