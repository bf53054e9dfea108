package security

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"
)

// Certificates returns the result of NeededCertificates for each TLS listener.
func (m *Manager) Certificates() map[string][]*x509.Certificate {
	needed := map[string][]*x509.Certificate{}
	for name, l := range *m.listeners.Load() {
		if t := l.tls.Load(); t != nil {
			needed[name] = t.needed
		}
	}
	return needed
}

// NeededCertificates returns the certificates whose expiry would fail a handshake: the chains of
// the key pairs, and the trusted certificates that have issued those. A server that verifies its
// clients may need any trusted certificate. One that the store also has in a renewed form is left out.
func NeededCertificates(pairs []tls.Certificate, trusted []*x509.Certificate, verifiesClients bool) []*x509.Certificate {
	var needed []*x509.Certificate
	issuers := map[string]bool{}
	for _, pair := range pairs {
		for _, der := range pair.Certificate {
			// Peers may accept an issuer that package x509 cannot parse.
			if c, err := x509.ParseCertificate(der); err == nil {
				needed = append(needed, c)
				issuers[string(c.RawIssuer)] = true
			}
		}
	}
	for _, c := range trusted {
		renewed := slices.ContainsFunc(trusted, func(other *x509.Certificate) bool {
			return slices.Equal(other.RawSubject, c.RawSubject) && other.NotAfter.After(c.NotAfter)
		})
		used := verifiesClients || issuers[string(c.RawSubject)]
		if used && !renewed && !slices.ContainsFunc(needed, c.Equal) {
			needed = append(needed, c)
		}
	}
	return needed
}

// chainExpiry returns the earliest expiry among the key pairs, of which there is at least one, and their issuers.
func chainExpiry(pairs []tls.Certificate, trusted []*x509.Certificate) time.Time {
	earliest := pairs[0].Leaf.NotAfter
	for _, c := range NeededCertificates(pairs, trusted, false) {
		if c.NotAfter.Before(earliest) {
			earliest = c.NotAfter
		}
	}
	return earliest
}
