package keystore

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"slices"
)

type pkcs12Format struct{}

// openPKCS12 loads a store and decrypts its keys with either of its passwords.
func openPKCS12(data []byte, s Store) (pkcs12Content, error) {
	c, err := loadPKCS12(data, s.Password)
	if err != nil {
		return c, err
	}
	for _, der := range c.encrypted {
		key, err := decryptPKCS8(der, cmp.Or(s.KeyPassword, s.Password))
		if err != nil && s.KeyPassword != "" {
			key, err = decryptPKCS8(der, s.Password)
		}
		if err != nil {
			return c, err
		}
		c.keys = append(c.keys, key)
	}
	return c, nil
}

// namesIssuer reports whether c names ca as its issuer.
func namesIssuer(c, ca *x509.Certificate) bool {
	return !bytes.Equal(c.RawIssuer, c.RawSubject) && bytes.Equal(ca.RawSubject, c.RawIssuer)
}

// chain returns the certificate of a key and its issuers. PKCS12 keeps the
// certificates of all entries in one list.
func (c pkcs12Content) chain(key any) (chain []*x509.Certificate) {
	next := func(cert *x509.Certificate) bool {
		if len(chain) == 0 {
			return certifies(cert, key)
		}
		last := chain[len(chain)-1]
		return !slices.ContainsFunc(chain, cert.Equal) && namesIssuer(last, cert) && last.CheckSignatureFrom(cert) == nil
	}
	all := slices.Concat(c.certs, c.trusted)
	for i := slices.IndexFunc(all, next); i >= 0; i = slices.IndexFunc(all, next) {
		chain = append(chain, all[i])
	}
	return chain
}

func (pkcs12Format) keyPairs(data []byte, s Store) (pairs []tls.Certificate, err error) {
	c, err := openPKCS12(data, s)
	if err != nil {
		return nil, err
	}
	for _, key := range c.keys {
		p, err := pair(key, rawCertificates(c.chain(key)))
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, p)
	}
	return pairs, nil
}

// trusted follows the rule of [jksFormat.trusted]. Java writes the chain of a key
// entry in one run, and an issuer a second time if it is also a trusted entry. So
// the trusted entries are the certificates outside those runs.
func (pkcs12Format) trusted(data []byte, s Store) ([][]byte, error) {
	c, err := openPKCS12(data, s)
	if err != nil {
		return nil, err
	}
	certs, rest := c.trusted, slices.Clone(c.certs)
	var lastIssuer []*x509.Certificate
	for _, key := range c.keys {
		first := slices.IndexFunc(rest, func(cert *x509.Certificate) bool { return certifies(cert, key) })
		if first < 0 {
			continue
		}
		end := first + 1
		for end < len(rest) && namesIssuer(rest[end-1], rest[end]) { // not by signature, which may be SHA-1
			end++
		}
		certs, lastIssuer = append(certs, rest[first]), slices.Clone(rest[end-1:end])
		rest = slices.Delete(rest, first, end)
	}
	if c.hasTrusted {
		if len(rest) == 0 && len(c.keys) == 1 { // the key entry was stored without its root
			rest = lastIssuer
		}
		certs = append(certs, rest...)
	}
	return rawCertificates(certs), nil
}

func rawCertificates(certs []*x509.Certificate) (ders [][]byte) {
	for _, c := range certs {
		ders = append(ders, c.Raw)
	}
	return ders
}
