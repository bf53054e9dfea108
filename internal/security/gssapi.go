package security

import (
	"strings"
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
		return nil
	}
	own := b.ownKerberosPrincipal(rules, e.Options["principal"], a.DefaultRealm)
	guard := b.superUserGuard(func() string { return own })
	return func() exchange { return gssapiExchange{a.Start(), rules, a.DefaultRealm, guard} }
}

// nodesLogInWith reports whether the other nodes use a mechanism on this listener.
func (b *builder) nodesLogInWith(mechanism string) bool {
	if b.interBroker() {
		return mechanism == b.all.String("sasl.mechanism.inter.broker.protocol")
	}
	return b.admitsNodes() && mechanism == b.all.Quorum().Mechanism
}

// ownKerberosPrincipal returns what the rules make of the Kerberos principal in the listener's JAAS entry. If they
// give it no user name, it returns "", and warns if nodes log in with it.
func (b *builder) ownKerberosPrincipal(rules kerberosRules, principal, defaultRealm string) string {
	if !strings.Contains(principal, "@") {
		principal += "@" + defaultRealm
	}
	user, err := rules.user(principal, defaultRealm)
	if err == nil {
		return userPrefix + user
	}
	if b.nodesLogInWith(gssapiName) {
		b.warn("nodes with these settings will reject this node: " + err.Error())
	}
	return ""
}

type gssapiExchange struct {
	*kerberos.Exchange
	rules        kerberosRules
	defaultRealm string
	guard        superUserGuard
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
	if err := x.guard.check(userPrefix + user); err != nil {
		return nil, nil, err
	}
	return nil, userIdentity(user), nil
}
