package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"barnabas/internal/java/textfile"
)

const (
	maxStoreSize = 16 << 20
	maxShownPath = 512 // shorter than a store in base64
)

var (
	// ErrFormat means that a store is corrupt or has an unsupported format.
	ErrFormat = errors.New("not a valid JKS, PKCS12 or PEM store")
	// ErrPassword means that the password of a store does not open it.
	ErrPassword = errors.New("the store password is wrong or missing")
	// ErrKeyPassword means that a private key cannot be decrypted.
	ErrKeyPassword = errors.New("the password of the private key is wrong or missing")

	errNoKey = errors.New("it contains no private key")
)

// Store names a key store or a trust store. The zero value is none.
type Store struct {
	Location    string // path of the file
	PEM         string // the content itself; it takes precedence over Location
	Type        string // optional, since the content decides
	Password    string
	KeyPassword string // defaults to Password
}

func (s Store) isSet() bool { return s.Location != "" || s.PEM != "" }

// String names the store without its secrets.
func (s Store) String() string {
	if s.PEM != "" {
		return "(inline PEM)"
	}
	if strings.Contains(s.Location, "-----") || len(s.Location) > maxShownPath {
		return "(the location holds content instead of a path)"
	}
	if before, _, joined := strings.Cut(s.Location, "="); joined { // to the next property, by a stray backslash
		return before + "=[hidden]"
	}
	return s.Location
}

// format decodes one kind of store.
type format interface {
	keyPairs(data []byte, s Store) ([]tls.Certificate, error)
	trusted(data []byte, s Store) (ders [][]byte, err error)
}

func detect(data []byte) (format, error) {
	switch {
	case bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}):
		return jksFormat{}, nil
	case bytes.HasPrefix(data, []byte{0xce, 0xce, 0xce, 0xce}):
		return nil, fmt.Errorf("%w: it is JCEKS; convert it with keytool -importkeystore -deststoretype PKCS12", ErrFormat)
	case bytes.Contains(data, []byte("-----BEGIN ")):
		return pemFormat{}, nil
	case len(data) == 0:
		return nil, fmt.Errorf("%w: the file is empty", ErrFormat)
	case data[0] == 0x30: // an ASN.1 sequence
		if _, err := x509.ParseCertificate(data); err == nil {
			return derFormat{}, nil
		}
		return pkcs12Format{}, nil
	}
	return nil, ErrFormat
}

func (s Store) open() (format, []byte, error) {
	if !slices.Contains([]string{"", "JKS", "JCEKS", "PKCS12", "PEM"}, strings.ToUpper(s.Type)) {
		name, _, _ := strings.Cut(s.Type, "=") // see String
		return nil, nil, fmt.Errorf("type %s is not supported; use JKS, PKCS12 or PEM", name)
	}
	if s.PEM != "" {
		return pemFormat{}, []byte(s.PEM), nil
	}
	file, err := os.Open(s.Location)
	if err != nil {
		return nil, nil, errors.Unwrap(err) // callers add the path
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxStoreSize+1))
	if err != nil {
		return nil, nil, err
	}
	if len(data) > maxStoreSize {
		return nil, nil, fmt.Errorf("%w: it is larger than %d bytes", ErrFormat, maxStoreSize)
	}
	if textfile.IsUTF16(data) { // PEM; no binary format begins so
		if data, err = textfile.Decode(data); err != nil {
			return nil, nil, err
		}
	}
	f, err := detect(data)
	return f, data, err
}

// decode reads a store. The decoding libraries panic on some corrupt input, such
// as a truncated cipher block, which must not take a running broker down.
func decode[T any](s Store, read func(format, []byte, Store) ([]T, error)) (entries []T, err error) {
	defer func() {
		if p := recover(); p != nil {
			entries, err = nil, fmt.Errorf("%w: %v", ErrFormat, p)
		}
	}()
	f, data, err := s.open()
	if err != nil {
		return nil, err
	}
	return read(f, data, s)
}

// keyPairs returns the private keys with their certificate chains.
func (s Store) keyPairs() ([]tls.Certificate, error) {
	if !s.isSet() {
		return nil, nil
	}
	pairs, err := decode(s, format.keyPairs)
	if err == nil && len(pairs) == 0 {
		err = errNoKey
	}
	if err != nil {
		return nil, fmt.Errorf("key store %s: %w", s, err)
	}
	return pairs, nil
}

// pool returns the trusted certificates, where nil stands for the system's, and
// warnings about unusable and expired ones. A certificate that cannot be parsed is
// no error: stores copied from a JDK's cacerts have some, and trusting fewer is safe.
func (s Store) pool() (pool *x509.CertPool, trusted []*x509.Certificate, warnings []string, err error) {
	if !s.isSet() {
		return nil, nil, nil, nil
	}
	ders, err := decode(s, format.trusted)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("trust store %s: %w", s, err)
	}

	pool = x509.NewCertPool()
	current := map[string]bool{}
	for i, der := range ders {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("trust store %s: certificate %d cannot be parsed and is not trusted: %v", s, i+1, err))
			continue
		}
		pool.AddCert(asAnchor(c))
		trusted = append(trusted, c)
		name := SubjectName(c)
		current[name] = current[name] || time.Now().Before(c.NotAfter)
	}

	if len(current) == 0 {
		return nil, nil, nil, fmt.Errorf("trust store %s: it contains no usable certificate", s)
	}
	if maps.DeleteFunc(current, func(_ string, valid bool) bool { return valid }); len(current) > 0 {
		warnings = append(warnings, fmt.Sprintf("trust store %s: expired certificates stay trusted, as in Java; renew or remove them: %.500s",
			s, strings.Join(slices.Sorted(maps.Keys(current)), "; ")))
	}
	return pool, trusted, warnings, nil
}

// pair combines a private key with its certificate. The others follow in order.
func pair(key any, ders [][]byte) (p tls.Certificate, err error) {
	for i, der := range ders {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			// Peers may accept an issuer that is too unusual for package x509.
			if rest, malformed := asn1.Unmarshal(der, new(asn1.RawValue)); p.Leaf == nil || malformed != nil || len(rest) > 0 {
				return tls.Certificate{}, fmt.Errorf("certificate %d is corrupt: %w", i+1, err)
			}
		} else if p.Leaf == nil && certifies(c, key) {
			p = tls.Certificate{PrivateKey: key, Leaf: c, Certificate: slices.Concat(ders[i:i+1], ders[:i], ders[i+1:])}
		}
	}
	if p.Leaf == nil {
		return p, errors.New("no certificate matches the private key")
	}
	return p, nil
}

func certifies(c *x509.Certificate, key any) bool {
	signer, ok := key.(crypto.Signer)
	public, comparable := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return ok && comparable && public.Equal(signer.Public())
}

var errKeyType = errors.New("the private key is not a valid RSA, EC or Ed25519 key (DSA is not supported)")

func parseKey(der []byte) (any, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errKeyType
}
