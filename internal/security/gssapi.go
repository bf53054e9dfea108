package security

import (
	"time"

	"barnabas/internal/security/kerberos"
)

func (b *builder) gssapi(l login) func() exchange {
	rules, err := parseKerberosRules(b.own.List("sasl.kerberos.principal.to.local.rules"))
	if err != nil {
		b.fail("sasl.kerberos.principal.to.local.rules: %w", err)
	}
	e, err := l.entry(gssapiName)
	if err != nil {
		b.fail("%w; without Kerberos, set sasl.enabled.mechanisms, whose default is GSSAPI, to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER", err)
		return nil
	}
	a, err := kerberos.NewAcceptor(e, kerberos.Options{Property: b.all.JVM().Property}, &b.m.replays)
	if err != nil {
		b.fail("%s: %w", l.source, err)
	}
	return func() exchange { return gssapiExchange{a.Start(), rules, a.DefaultRealm} }
}

type gssapiExchange struct {
	*kerberos.Exchange
	rules        kerberosRules
	defaultRealm string
}

func (x gssapiExchange) next(token []byte, now time.Time) ([]byte, *identity, error) {
	challenge, principal, err := x.Next(token, now)
	if principal == "" {
		return challenge, nil, err
	}
	user, err := x.rules.user(principal, x.defaultRealm)
	if err != nil {
		return nil, nil, err
	}
	return nil, userIdentity(user), nil
}
