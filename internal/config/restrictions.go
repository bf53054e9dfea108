package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/sys/spelling"
)

const clientAuthKey = "ssl.client.auth"

// saslMechanisms are the mechanisms as a key's prefix has them.
var saslMechanisms = []string{"plain", "scram-sha-256", "scram-sha-512", "gssapi", "oauthbearer"}

// restrictions are the properties that decide who is admitted and as whom. Each reports whether the
// value would do so on a listener.
var restrictions = map[string]func(b *Broker, l Listener, value string) bool{
	"authorizer.class.name":          always,
	"alter.config.policy.class.name": always,
	"create.topic.policy.class.name": always,
	"allow.everyone.if.no.acl.found": func(b *Broker, _ Listener, value string) bool { return b.HasAuthorizer() && value == "false" },
	"principal.builder.class":        func(b *Broker, l Listener, _ string) bool { return b.Authenticates(l) },

	clientAuthKey:                 func(_ *Broker, l Listener, value string) bool { return l.usesTLS() && value == "required" },
	"ssl.principal.mapping.rules": asksForCertificates,
	"ssl.truststore.certificates": asksForCertificates,
	"ssl.truststore.location":     asksForCertificates,

	"connections.max.reauth.ms":              hasSASL,
	"sasl.enabled.mechanisms":                hasSASL,
	"sasl.server.callback.handler.class":     hasSASL,
	"plain.sasl.jaas.config":                 offers("PLAIN"), // only this mechanism has its users there
	"sasl.kerberos.principal.to.local.rules": offers("GSSAPI"),
	"sasl.oauthbearer.expected.audience":     offers("OAUTHBEARER"),
	"sasl.oauthbearer.expected.issuer":       offers("OAUTHBEARER"),
	"sasl.oauthbearer.groups.claim.name":     offers("OAUTHBEARER"),
	"sasl.oauthbearer.jwks.endpoint.url":     offers("OAUTHBEARER"),
	"sasl.oauthbearer.sub.claim.name":        offers("OAUTHBEARER"),
}

func always(*Broker, Listener, string) bool { return true }

func hasSASL(_ *Broker, l Listener, _ string) bool { return l.usesSASL() }

func asksForCertificates(b *Broker, l Listener, _ string) bool { return b.ClientAuth(l) != "none" }

func offers(mechanism string) func(*Broker, Listener, string) bool {
	return func(b *Broker, l Listener, _ string) bool {
		return l.usesSASL() && slices.Contains(b.ForListener(l.Name).List("sasl.enabled.mechanisms"), mechanism)
	}
}

// ClientAuth returns the ssl.client.auth that a listener applies. With SASL, only the key with the
// listener's prefix counts (KIP-684).
func (b *Broker) ClientAuth(l Listener) string {
	if l.Protocol == SSL || l.Protocol == SASLSSL && b.SetForListener(l.Name, clientAuthKey) {
		return b.ForListener(l.Name).String(clientAuthKey)
	}
	return "none"
}

// IgnoredRestrictions returns the properties that would keep clients out of one of this node's listeners if
// they were written correctly, each with the line that does so. Kafka ignores such keys. Applying them
// instead would make the brokers of a mixed cluster admit different clients.
func (b *Broker) IgnoredRestrictions() []Warning {
	var found []Warning
	for _, key := range slices.Sorted(maps.Keys(b.set)) {
		isRead := key == strings.ToLower(key) && b.misplaced(key) == ""
		if isRead || b.noEffect(key) != "" {
			continue
		}
		value := trim(b.set[key])
		meant := b.missingRestriction(key, value)
		if meant == "" {
			continue
		}

		if !IsSafeToShow(meant, value) {
			value = "..."
		}
		found = append(found, Warning{Key: key, Text: fmt.Sprintf("%s restricts access, but would be ignored; write it as %s=%s", key, meant, value)})
	}
	return append(found, b.ignoredClientAuth()...)
}

// missingRestriction returns the key that a written one stands for, if that restricts a listener and the
// value is not in force there anyway. Otherwise it returns "".
func (b *Broker) missingRestriction(written, value string) string {
	for _, l := range b.openListeners() {
		prefix, mechanism, name := parseRestriction(written, l)
		if name == "" || value == "" || !restrictions[name](b, l, value) {
			continue
		}

		inForce, isSet := b.Scoped(l.Name, mechanism)(name)
		switch {
		case name == clientAuthKey:
			inForce = b.ClientAuth(l)
		case brokerTable.get(name) != nil && !perListener(name):
			inForce, prefix = cmp.Or(trim(b.set[name]), b.defaults[name]), ""
		case !isSet:
			inForce = b.defaults[name]
		}
		if inForce == value {
			continue
		}

		if m, _ := mechanismKey(mechanism + "." + name); m != "" {
			prefix += m + "."
		}
		return prefix + name
	}
	return ""
}

// parseRestriction reads a key as one of restrictions for a listener, whatever its letter case, also as the
// name of a variable, and with up to two mistyped letters. name is "" if it is none.
func parseRestriction(written string, l Listener) (prefix, mechanism, name string) {
	dotted := func(s string) string { return strings.ReplaceAll(strings.ToLower(s), "_", ".") }
	if variable, ok := strings.CutPrefix(written, "KAFKA_"); ok {
		written = strings.TrimPrefix(variable, "CFG_")
	}

	own := listenerPrefix + strings.ToLower(l.Name) + "."
	rest, isOwn := strings.CutPrefix(dotted(written), dotted(own))
	if isOwn {
		prefix = own
	}
	if first, base, _ := strings.Cut(rest, "."); restrictions[rest] == nil && slices.Contains(saslMechanisms, first) {
		mechanism, rest = first, base
	}

	const maxTypos = 2
	for name := range restrictions {
		// Another first character, as in "//ssl.client.auth", disables a line on purpose.
		if strings.HasPrefix(rest, name[:1]) && len(rest) <= len(name)+maxTypos && spelling.Distance(rest, name) <= maxTypos {
			return prefix, mechanism, name
		}
	}
	return "", "", ""
}

// ignoredClientAuth reports an ssl.client.auth=required that can only be meant for listeners with SASL.
func (b *Broker) ignoredClientAuth() []Warning {
	listeners := b.openListeners()
	hasSSL := slices.ContainsFunc(listeners, func(l Listener) bool { return l.Protocol == SSL }) || b.quorum != nil && b.quorum.Protocol == SSL
	if b.String(clientAuthKey) != "required" || hasSSL {
		return nil
	}

	var found []Warning
	for _, l := range listeners {
		if l.Protocol == SASLSSL && !b.SetForListener(l.Name, clientAuthKey) {
			found = append(found, Warning{Key: clientAuthKey, Text: fmt.Sprintf("%s=required restricts access, but would be ignored, because listener %s has SASL; "+
				"set %s%s.%[1]s=required, or none to admit clients without a certificate", clientAuthKey, l.Name, listenerPrefix, strings.ToLower(l.Name))})
		}
	}
	return found
}

// openListeners returns the listeners for clients and those of the quorum.
func (b *Broker) openListeners() []Listener {
	if b.quorum == nil {
		return b.listeners
	}
	return slices.Concat(b.listeners, b.quorum.Listeners)
}

// checkAccess rejects static properties that leave open what their author has closed. It is no part of
// derive, because a stored property that broke such a rule would be dropped, and only a running broker
// can delete one.
func (b *Broker) checkAccess(p *problems) {
	for _, w := range b.IgnoredRestrictions() {
		p.add(Conflict, w.Key, w.Text)
	}
	b.checkControllerLogin(p)
}

// checkNewRestrictions rejects a change after which a further restriction is ignored, or can be lifted through the
// controller listener. One that is already stored does not stand in the way of other changes.
func (b *Broker) checkNewRestrictions(p *problems, next *Broker) {
	before := b.IgnoredRestrictions()
	for _, w := range next.IgnoredRestrictions() {
		p.conflict(slices.Contains(before, w), w.Key, w.Text)
	}

	// A node opens its controller listener before it can read dynamic configs, so they cannot close it.
	if !b.RestrictsClients() && next.RestrictsClients() && !b.Bool(AllowUnauthenticated) {
		for _, l := range b.controllerListenersWithoutLogin() {
			p.add(Conflict, controllerListeners, fmt.Sprintf("the controller listener %s has no authentication, so whoever reaches its port "+
				"could lift this restriction of clients. Secure that listener first, or restart with %s=true", l.Name, AllowUnauthenticated))
		}
	}
}
