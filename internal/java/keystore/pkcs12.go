package keystore

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

type pkcs12Format struct{}

// javaTrustedOID is the attribute with which Java marks a trusted entry.
const javaTrustedOID = "2.16.840.1.113894.746875.1.1"

// pkcs12Content is a PKCS12 store that has private keys.
type pkcs12Content struct {
	keys       []any
	certs      []*x509.Certificate
	hasTrusted bool // at least one of certs is a trusted entry
}

// loadPKCS12 combines two decoders of the library: one reads several keys but no
// trusted entries, the other trusted entries but only one key.
func loadPKCS12(data []byte, password string) (c pkcs12Content, err error) {
	//lint:ignore SA1019 it is deprecated for its block labels, which parseKey ignores
	blocks, err := pkcs12.ToPEM(data, password)
	if err != nil {
		c.hasTrusted = strings.Contains(err.Error(), javaTrustedOID)
		key, first, rest, err := pkcs12.DecodeChain(data, password)
		c.keys, c.certs = []any{key}, append([]*x509.Certificate{first}, rest...)
		return c, pkcs12Error(err)
	}
	for _, block := range blocks {
		if block.Type == "CERTIFICATE" {
			c.certs = append(c.certs, parseUsable([][]byte{block.Bytes})...)
			continue
		}
		key, err := parseKey(block.Bytes)
		if err != nil {
			return c, err
		}
		c.keys = append(c.keys, key)
	}
	return c, nil
}

func pkcs12Error(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return ErrPassword
	case strings.Contains(err.Error(), "private key missing"):
		return errNoKey
	case strings.Contains(err.Error(), "parsing PKCS#8 private key"):
		return errKeyType
	case strings.Contains(err.Error(), "exactly one key bag"):
		return errors.New("a PKCS12 store with several private keys and trusted entries is not supported; convert it with keytool -importkeystore -deststoretype JKS")
	}
	return fmt.Errorf("%w: %w", ErrFormat, err)
}

// chain returns the certificate of a key and its issuers. PKCS12 keeps the
// certificates of all entries in one list.
func (c pkcs12Content) chain(key any) (chain []*x509.Certificate) {
	next := func(cert *x509.Certificate) bool {
		if len(chain) == 0 {
			return certifies(cert, key)
		}
		last := chain[len(chain)-1]
		return !bytes.Equal(last.RawIssuer, last.RawSubject) && bytes.Equal(cert.RawSubject, last.RawIssuer) &&
			!slices.ContainsFunc(chain, cert.Equal) && last.CheckSignatureFrom(cert) == nil
	}
	for i := slices.IndexFunc(c.certs, next); i >= 0; i = slices.IndexFunc(c.certs, next) {
		chain = append(chain, c.certs[i])
	}
	return chain
}

func (pkcs12Format) keyPairs(data []byte, s Store) (pairs []tls.Certificate, err error) {
	c, err := loadPKCS12(data, s.Password)
	if err != nil {
		return nil, err
	}
	for _, key := range c.keys {
		var ders [][]byte
		for _, cert := range c.chain(key) {
			ders = append(ders, cert.Raw)
		}
		p, err := pair(key, ders)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, p)
	}
	return pairs, nil
}

// trusted follows the rule of [jksFormat.trusted].
func (pkcs12Format) trusted(data []byte, s Store) ([]*x509.Certificate, error) {
	certs, trustErr := pkcs12.DecodeTrustStore(data, s.Password)
	if trustErr == nil {
		return certs, nil
	}
	c, err := loadPKCS12(data, s.Password)
	if errors.Is(err, errNoKey) {
		err = pkcs12Error(trustErr)
	}
	if err != nil {
		return nil, err
	}
	for _, key := range c.keys {
		chain := c.chain(key)
		if len(chain) == 0 {
			continue
		}
		certs = append(certs, chain[0])
		if c.hasTrusted {
			// The library does not say which entries are trusted. Java stores an
			// issuer a second time if it is, so they are what the chain leaves.
			rest := slices.DeleteFunc(slices.Clone(c.certs), func(cert *x509.Certificate) bool { return slices.Contains(chain, cert) })
			if len(rest) == 0 { // the key entry was stored without its root
				rest = chain[len(chain)-1:]
			}
			certs = append(certs, rest...)
		}
	}
	return certs, nil
}
