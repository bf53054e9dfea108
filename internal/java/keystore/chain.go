package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"slices"
)

// verifyChain returns a valid path from a peer's certificate to one of roots. It
// adds the name constraints that package x509 does not check.
func verifyChain(peer []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) ([]*x509.Certificate, error) {
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, cert := range peer[1:] {
		o.Intermediates.AddCert(withConstraintsHandled(cert))
	}
	chains, err := peer[0].Verify(o)
	if err != nil {
		return nil, &tls.CertificateVerificationError{UnverifiedCertificates: peer, Err: err}
	}
	return firstPermitted(chains)
}

// firstPermitted returns the first of chains that satisfies its name constraints.
func firstPermitted(chains [][]*x509.Certificate) (chain []*x509.Certificate, err error) {
	for _, chain = range chains {
		if err = checkConstraints(chain); err == nil {
			return chain, nil
		}
	}
	if err != nil {
		err = &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil, err
}

// withConstraintsHandled keeps package x509 from rejecting a CA for critical name
// constraints of a form that it does not know. Every chain built with the result
// must pass [checkConstraints].
func withConstraintsHandled(ca *x509.Certificate) *x509.Certificate {
	c := *ca
	c.UnhandledCriticalExtensions = slices.DeleteFunc(slices.Clone(c.UnhandledCriticalExtensions),
		func(id asn1.ObjectIdentifier) bool { return id.Equal(oidNameConstraints) })
	return &c
}
