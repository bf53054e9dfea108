package keystore

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
)

type pkcs12Format struct{}

// open decrypts a key with either of its store's passwords.
func (k pkcs12Key) open(s Store) (any, error) {
	if !k.encrypted {
		return parseKey(k.der)
	}
	key, err := decryptPKCS8(k.der, cmp.Or(s.KeyPassword, s.Password))
	if errors.Is(err, ErrKeyPassword) && s.KeyPassword != "" {
		return decryptPKCS8(k.der, s.Password)
	}
	return key, err
}

// chain returns the certificate of a key and its issuers. PKCS12 keeps the
// certificates of all entries in one list. That of the key's own entry is preferred to a
// trusted entry for the same key, which may be from before a renewal.
func (c pkcs12Content) chain(key any, id string) (ders [][]byte) {
	var own, others, chain []*x509.Certificate
	for _, bag := range c.certs {
		if cert, err := x509.ParseCertificate(bag.der); err == nil && !bag.trusted && bag.keyID == id {
			own = append(own, cert)
		} else if err == nil {
			others = append(others, cert)
		}
	}
	next := func(cert *x509.Certificate) bool {
		if len(chain) == 0 {
			return certifies(cert, key)
		}
		last := chain[len(chain)-1]
		return !slices.ContainsFunc(chain, cert.Equal) && !bytes.Equal(last.RawIssuer, last.RawSubject) && bytes.Equal(cert.RawSubject, last.RawIssuer) &&
			cert.CheckSignature(last.SignatureAlgorithm, last.RawTBSCertificate, last.Signature) == nil
	}
	all := slices.Concat(own, others)
	for i := slices.IndexFunc(all, next); i >= 0; i = slices.IndexFunc(all, next) {
		chain, ders = append(chain, all[i]), append(ders, all[i].Raw)
	}
	return ders
}

func (pkcs12Format) keyPairs(data []byte, s Store) (pairs []tls.Certificate, err error) {
	c, err := loadPKCS12(data, s.Password)
	if err != nil {
		return nil, err
	}
	for _, k := range c.keys {
		key, err := k.open(s)
		if err != nil {
			return nil, err
		}
		p, err := pair(key, c.chain(key, k.id))
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, p)
	}
	return pairs, nil
}

// trusted follows the rule of [jksFormat.trusted]. Like Java, it finds the certificate
// of a key by its id, so it needs no key password. A sole key may lack an id.
func (pkcs12Format) trusted(data []byte, s Store) (ders [][]byte, err error) {
	c, err := loadPKCS12(data, s.Password)
	if err != nil {
		return nil, err
	}
	for _, k := range c.keys {
		i := slices.IndexFunc(c.certs, func(cert pkcs12Certificate) bool { return !cert.trusted && cert.keyID == k.id })
		if i >= 0 && (k.id != "" || len(c.keys) == 1 && i == 0) {
			ders = append(ders, c.certs[i].der)
		}
	}
	for _, cert := range c.certs {
		if cert.trusted {
			ders = append(ders, cert.der)
		}
	}
	return ders, nil
}
