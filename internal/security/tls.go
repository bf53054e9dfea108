package security

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"barnabas/internal/keystore"
)

// tlsSettings are the TLS settings of a listener. They are immutable.
type tlsSettings struct {
	server *tls.Config
	client *tls.Config // towards the same listener of other brokers
	rules  certificateRules
	expiry time.Time // of the certificate that expires first
}

func (b *builder) tls() *tlsSettings {
	t := &tlsSettings{}
	var err error
	if t.rules, err = parseCertificateRules(b.own.String("ssl.principal.mapping.rules")); err != nil {
		b.fail("ssl.principal.mapping.rules: %w", err)
	}
	if strings.EqualFold(b.all.JVM().Property("com.sun.net.ssl.checkRevocation"), "true") {
		b.fail("-Dcom.sun.net.ssl.checkRevocation: certificate revocation checks are not supported")
	}
	if b.own.String("ssl.keystore.location") == "" && b.own.String("ssl.keystore.key") == "" {
		b.fail("ssl.keystore.location is not set; it names a JKS, PKCS12 or PEM file with the private key")
	}
	settings := keystore.FromProperties(b.all.Scoped(b.listener.Name, ""))
	for _, store := range []*keystore.Store{&settings.Keys, &settings.Trusted} {
		if store.Location != "" && store.PEM != "" {
			b.warn("inline PEM has no effect, because " + store.Location + " is configured too")
			store.PEM = ""
		}
	}
	loaded, err := settings.WithJVMDefaults(b.all.JVM().Property).Load()
	if !b.ok(err) || len(loaded.KeyPairs) == 0 {
		return nil
	}
	for _, w := range loaded.Warnings {
		b.warn(w)
	}
	auth := tls.NoClientCert
	if !usesSASL(b.listener.Protocol) || b.all.SetForListener(b.listener.Name, "ssl.client.auth") { // KIP-684
		auth = map[string]tls.ClientAuthType{"requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert}[b.own.String("ssl.client.auth")]
	} else if b.own.String("ssl.client.auth") != "none" {
		b.warn("as in Kafka, ssl.client.auth applies to a SASL_SSL listener only with the prefix listener.name." + strings.ToLower(b.listener.Name))
	}
	if t.server, err = loaded.Server(auth); err != nil {
		b.fail("ssl.client.auth: %w; set ssl.truststore.location", err)
	}
	t.client = loaded.Client()
	t.expiry = slices.MinFunc(loaded.KeyPairs, func(a, b tls.Certificate) int { return a.Leaf.NotAfter.Compare(b.Leaf.NotAfter) }).Leaf.NotAfter
	if t.expiry.Before(time.Now()) {
		b.warn("the certificate expired at " + t.expiry.Format(time.RFC3339))
	} else if b.interBroker() {
		if err := t.trusts(t); err != nil {
			b.warn("brokers with this trust store will reject this broker's certificate: " + err.Error())
		}
	}
	return t
}

// trusts reports why t's trust store accepts none of other's certificates.
func (t *tlsSettings) trusts(other *tlsSettings) (err error) {
	for _, pair := range other.client.Certificates {
		o := x509.VerifyOptions{Roots: t.client.RootCAs, Intermediates: x509.NewCertPool()}
		for _, der := range pair.Certificate[1:] {
			if c, err := x509.ParseCertificate(der); err == nil {
				o.Intermediates.AddCert(c)
			}
		}
		if _, err = pair.Leaf.Verify(o); err == nil {
			break
		}
	}
	return err
}

// checkRenewal rejects stores that would lock out clients or other brokers, as
// Kafka does (KIP-226, KIP-978).
func (b *builder) checkRenewal(old, next *tlsSettings) {
	oldSubjects, oldHosts := old.names()
	subjects, hosts := next.names()
	if !slices.EqualFunc(oldSubjects, subjects, strings.EqualFold) && !b.own.Bool("ssl.allow.dn.changes") {
		b.fail("the certificate's distinguished name would change from %q to %q; that needs ssl.allow.dn.changes=true", oldSubjects, subjects)
	}
	dropped := slices.DeleteFunc(oldHosts, func(host string) bool { return slices.Contains(hosts, host) })
	if len(dropped) > 0 && !b.own.Bool("ssl.allow.san.changes") {
		b.fail("the new certificate lacks the alternative names %q; that needs ssl.allow.san.changes=true", dropped)
	}
	if b.interBroker() && old.trusts(old) == nil {
		if err := old.trusts(next); err != nil {
			b.fail("the current trust store rejects the new certificate; add its CA on all brokers first: %w", err)
		}
		if err := next.trusts(old); err != nil {
			b.fail("the new trust store rejects the current certificate; replace it on all brokers first: %w", err)
		}
	}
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
