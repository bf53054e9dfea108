package keystore

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"time"
)

var oidCertificatePolicies = asn1.ObjectIdentifier{2, 5, 29, 32}

// Trusts reports why a client would reject a server's chain at the given time,
// whatever its host name.
func Trusts(client *tls.Config, server tls.Certificate, at time.Time) error {
	peer := []*x509.Certificate{server.Leaf}
	for _, der := range server.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			peer = append(peer, c)
		}
	}
	_, err := verifyChain(peer, client.RootCAs, x509.ExtKeyUsageServerAuth, at)
	if e, ok := err.(*tls.CertificateVerificationError); ok {
		return e.Err
	}
	return err
}

// verifyChain returns a path from a peer's certificate to one of roots that is valid by
// Java's rules. Where package x509 checks more, it gets copies without those fields.
func verifyChain(peer []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage, at time.Time) ([]*x509.Certificate, error) {
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: at}
	for _, cert := range peer[1:] {
		o.Intermediates.AddCert(asIssuer(cert))
	}
	chains, err := withHandled(peer[0], oidSubjectAltName).Verify(o)
	if err == nil {
		return firstPermitted(chains, usage)
	}
	// A certificate that is itself in the trust store is not checked at all.
	if pinned, _ := asAnchor(peer[0]).Verify(x509.VerifyOptions{Roots: roots}); roots != nil && len(pinned) > 0 && len(pinned[0]) == 1 {
		return peer[:1], nil
	}
	return nil, &tls.CertificateVerificationError{UnverifiedCertificates: peer, Err: err}
}

// firstPermitted returns the first of chains that passes the checks that package x509 lacks.
func firstPermitted(chains [][]*x509.Certificate, usage x509.ExtKeyUsage) (chain []*x509.Certificate, err error) {
	for _, chain = range chains {
		if err = cmp.Or(checkConstraints(chain, usage), checkPolicyQualifiers(chain)); err == nil {
			return chain, nil
		}
	}
	if err != nil {
		err = &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil, err
}

// checkPolicyQualifiers rejects critical policies with qualifiers, which nobody
// evaluates (RFC 5280, section 4.2.1.4).
func checkPolicyQualifiers(chain []*x509.Certificate) error {
	for _, c := range chain[:len(chain)-1] {
		for _, e := range c.Extensions {
			if !e.Critical || !e.Id.Equal(oidCertificatePolicies) {
				continue
			}
			var policies [][]asn1.RawValue // an id, and perhaps qualifiers
			if _, err := asn1.Unmarshal(e.Value, &policies); err != nil || slices.ContainsFunc(policies, func(p []asn1.RawValue) bool { return len(p) > 1 }) {
				return fmt.Errorf("certificate %q has critical policies with qualifiers", SubjectName(c))
			}
		}
	}
	return nil
}

// withHandled returns a copy that package x509 does not reject for a critical extension
// with names of a form that it does not know. [checkConstraints] handles those names.
func withHandled(cert *x509.Certificate, extension asn1.ObjectIdentifier) *x509.Certificate {
	c := *cert
	c.UnhandledCriticalExtensions = slices.DeleteFunc(slices.Clone(c.UnhandledCriticalExtensions), extension.Equal)
	return &c
}

// asIssuer returns a copy of a CA without its extended key usage, which Java ignores.
func asIssuer(ca *x509.Certificate) *x509.Certificate {
	c := withHandled(ca, oidNameConstraints)
	c.ExtKeyUsage, c.UnknownExtKeyUsage = nil, nil
	return c
}

// asAnchor returns a copy of a trusted certificate without the limits that Java ignores
// there. Its name constraints stay, although Java ignores those too.
func asAnchor(trusted *x509.Certificate) *x509.Certificate {
	c := asIssuer(trusted)
	c.NotBefore, c.NotAfter = time.Time{}, time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)
	c.UnhandledCriticalExtensions, c.MaxPathLen = nil, -1
	return c
}
