package security

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
)

// tlsSettings are the TLS settings of a listener. They are immutable.
type tlsSettings struct {
	server *tls.Config
	client *tls.Config // towards the same listener of other brokers
	rules  certificateRules
	expiry time.Time           // see chainExpiry
	needed []*x509.Certificate // see NeededCertificates

	trusted []*x509.Certificate // the entries of the trust store

	problems []string // see Listener.CertificateProblems
}

func (b *builder) tls() *tlsSettings {
	t := &tlsSettings{}
	var err error
	if t.rules, err = parseCertificateRules(b.own.String("ssl.principal.mapping.rules")); err != nil {
		b.fail("ssl.principal.mapping.rules: %w", err)
	}
	if b.own.String("principal.builder.class") == config.LegacyPrincipalBuilder && b.own.String("ssl.principal.mapping.rules") != "DEFAULT" {
		b.warn("as in Kafka 2.8, ssl.principal.mapping.rules has no effect with DefaultPrincipalBuilder")
		t.rules, _ = parseCertificateRules("DEFAULT")
	}

	b.checkJavaTLS()
	if b.own.String("ssl.keystore.location") == "" && b.own.String("ssl.keystore.key") == "" {
		b.fail("ssl.keystore.location is not set; it names a JKS, PKCS12 or PEM file with the private key")
	}

	settings := keystore.FromProperties(b.all.Scoped(b.listener.Name, ""))
	if len(settings.CipherSuites) == 0 {
		settings.CipherSuites = commaList(b.all.JVM().Property("jdk.tls.server.cipherSuites"))
	}
	if settings.Trusted.PEM != "" && b.all.SetForListener(b.listener.Name, "ssl.truststore.certificates") &&
		!b.all.SetForListener(b.listener.Name, "ssl.truststore.location") {
		settings.Trusted.Location = "" // the broker-wide store may admit more clients
	}
	for _, store := range []*keystore.Store{&settings.Keys, &settings.Trusted} {
		if store.Location != "" && store.PEM != "" {
			store.PEM = ""
			b.warn("inline PEM has no effect, because " + store.String() + " is configured too")
		}
	}

	loaded, err := settings.WithJVMDefaults(b.all.JVM().Property).Load()
	if !b.ok(err) || len(loaded.KeyPairs) == 0 {
		return nil
	}
	for _, w := range loaded.Warnings {
		b.warn(w)
	}

	clientAuth := b.all.ClientAuth(b.listener)
	auth := map[string]tls.ClientAuthType{"requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert}[clientAuth]
	if clientAuth != b.own.String("ssl.client.auth") {
		b.warn("as in Kafka, ssl.client.auth applies to a SASL_SSL listener only with the prefix listener.name." + strings.ToLower(b.listener.Name))
	}
	if t.server, err = loaded.Server(auth); err != nil {
		b.fail("ssl.client.auth: %w; set ssl.truststore.location", err)
	}

	t.client = loaded.Client()
	t.trusted = loaded.Trusted
	t.needed = NeededCertificates(loaded.KeyPairs, loaded.Trusted, auth != tls.NoClientCert)
	t.expiry = chainExpiry(loaded.KeyPairs, loaded.Trusted)
	if t.expiry.Before(time.Now()) {
		b.warn("the certificate expired at " + t.expiry.Format(time.RFC3339))
	}

	if b.interBroker() {
		t.problems = b.certificateProblems(t, !settings.SkipHostname)
	}
	for _, problem := range t.problems {
		b.warn(problem)
	}
	if auth != tls.NoClientCert && !usesSASL(b.listener.Protocol) && b.admitsNodes() {
		b.checkOwnSubject(t)
	}
	return t
}

// checkOwnSubject warns if the mapping rules give no principal to nodes with this node's certificate.
func (b *builder) checkOwnSubject(t *tlsSettings) {
	var err error
	for _, pair := range t.client.Certificates {
		if _, err = t.rules.user(keystore.SubjectName(pair.Leaf)); err == nil {
			return
		}
	}
	b.warn("nodes with these settings will reject this node: " + err.Error() + "; add a rule for it, or end the list with DEFAULT")
}

// trusts reports why t's trust store accepts none of other's certificates.
func (t *tlsSettings) trusts(other *tlsSettings, at time.Time) (err error) {
	for _, pair := range other.client.Certificates {
		if err = keystore.Trusts(t.client, pair, at); err == nil {
			break
		}
	}
	return err
}

// checkRenewal rejects stores that would lock out clients or other brokers, as
// Kafka does (KIP-226, KIP-978). The first release, which had only PEM stores and
// no authorizer, accepted any renewal; such a setup still does, with a warning,
// unless an ssl.allow property is explicitly false.
func (b *builder) checkRenewal(old, next *tlsSettings) {
	_, dnSet := b.all.Scoped(b.listener.Name, "")("ssl.allow.dn.changes")
	_, sanSet := b.all.Scoped(b.listener.Name, "")("ssl.allow.san.changes")
	strict := b.own.String("ssl.keystore.type") != "PEM" || b.all.HasAuthorizer()
	report := func(reject bool, problem, remedy string) {
		if reject {
			b.fail("%s; %s", problem, remedy)
		} else {
			b.warn(problem)
		}
	}

	oldSubjects, oldHosts := old.names()
	subjects, hosts := next.names()
	if !slices.EqualFunc(oldSubjects, subjects, strings.EqualFold) && !b.own.Bool("ssl.allow.dn.changes") {
		report(strict || dnSet, fmt.Sprintf("the new certificate has the distinguished name %q instead of %q", subjects, oldSubjects),
			"that needs ssl.allow.dn.changes=true")
	}

	dropped := slices.DeleteFunc(oldHosts, func(host string) bool { return slices.Contains(hosts, host) })
	if len(dropped) > 0 && !b.own.Bool("ssl.allow.san.changes") {
		report(strict || sanSet, fmt.Sprintf("the new certificate lacks the alternative names %q", dropped), "that needs ssl.allow.san.changes=true")
	}

	mutual := b.interBroker() && next.server != nil && next.server.ClientAuth != tls.NoClientCert
	if mutual && old.usableAsClient() && !next.usableAsClient() {
		report(!b.all.OwnsKeeper(), "the new certificate lacks the extended key usage clientAuth",
			"brokers need it to connect to each other under ssl.client.auth")
	}

	if now := time.Now(); b.interBroker() && old.trusts(old, now) == nil {
		if b.all.OwnsKeeper() && next.trusts(next, now) == nil {
			strict = false // such a broker is usually alone, and may replace both stores at once
		}
		if err := old.trusts(next, now); err != nil {
			report(strict, "the current trust store rejects the new certificate: "+err.Error(),
				"every change reloads both stores, so keep the old key store in place until all brokers have loaded the new CA")
		}
		if err := next.trusts(old, now); err != nil {
			report(strict, "the new trust store rejects the current certificate: "+err.Error(), "replace it on all brokers first")
		}
	}
}

func (t *tlsSettings) usableAsClient() bool {
	return slices.ContainsFunc(t.client.Certificates, func(pair tls.Certificate) bool {
		usages := pair.Leaf.ExtKeyUsage
		return len(usages) == 0 || slices.Contains(usages, x509.ExtKeyUsageClientAuth) || slices.Contains(usages, x509.ExtKeyUsageAny)
	})
}

func (t *tlsSettings) names() (subjects, hosts []string) {
	for _, pair := range t.client.Certificates {
		subjects, hosts = append(subjects, keystore.SubjectName(pair.Leaf)), append(hosts, pair.Leaf.DNSNames...)
		for _, ip := range pair.Leaf.IPAddresses {
			hosts = append(hosts, ip.String())
		}
	}
	slices.Sort(subjects)
	return subjects, hosts
}
