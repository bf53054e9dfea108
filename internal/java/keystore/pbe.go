package keystore

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"unicode/utf16"
	_ "unsafe" // for go:linkname

	"software.sslmate.com/src/go-pkcs12"
)

// The API of go-pkcs12 hides the attributes that mark trusted entries, and fails a whole
// store for one certificate that package x509 cannot parse. So its two password-based
// primitives are linked by name. The compiler does not check their signatures: compare
// them when upgrading the library. TestPKCS12StoresThatJavaOpens calls both.

type decryptable interface {
	Algorithm() pkix.AlgorithmIdentifier
	Data() []byte
}

//go:linkname pbDecrypt software.sslmate.com/src/go-pkcs12.pbDecrypt
func pbDecrypt(info decryptable, password []byte) ([]byte, error)

//go:linkname pbkdf software.sslmate.com/src/go-pkcs12.pbkdf
func pbkdf(hash func([]byte) []byte, hashSize, blockSize int, salt, password []byte, iterations int, purpose byte, size int) []byte

// encryptedInfo is an EncryptedPrivateKeyInfo (RFC 5958), or the same of a section.
type encryptedInfo struct {
	Scheme     pkix.AlgorithmIdentifier
	Ciphertext []byte
}

func (e encryptedInfo) Algorithm() pkix.AlgorithmIdentifier { return e.Scheme }
func (e encryptedInfo) Data() []byte                        { return e.Ciphertext }

// utf16Password returns a password as Java's characters.
func utf16Password(password string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(password)) {
		b = binary.BigEndian.AppendUint16(b, unit)
	}
	return b
}

// passwordForms returns a password as PKCS12 encodes it. Writers disagree on the empty one.
func passwordForms(password string) [][]byte {
	if password == "" {
		return [][]byte{{0, 0}, nil}
	}
	return [][]byte{append(utf16Password(password), 0, 0)}
}

// decrypt returns the encrypted ASN.1 value in DER. The error is a
// [pkcs12.NotImplementedError], or else wrong.
func (e encryptedInfo) decrypt(password string, wrong error) ([]byte, error) {
	for _, form := range passwordForms(password) {
		plain, err := pbDecrypt(e, form)
		if errors.As(err, new(pkcs12.NotImplementedError)) {
			return nil, err
		}
		// A wrong password leaves valid padding once in 256 times.
		if tag, content, rest, malformed := readBER(plain, 0); err == nil && malformed == nil && tag == tagSequence && len(rest) == 0 {
			return element(tag, content), nil
		}
	}
	return nil, wrong
}

// macData is the MAC of a PKCS12 store.
type macData struct {
	Digest struct {
		Scheme pkix.AlgorithmIdentifier
		Value  []byte
	}
	Salt       []byte
	Iterations int `asn1:"optional,default:1"`
}

// macHashes are the digests that Java takes for a MAC and the library does not.
var macHashes = map[string]func() hash.Hash{"2.16.840.1.101.3.4.2.2": sha512.New384, "2.16.840.1.101.3.4.2.4": sha256.New224}

// verifyMAC checks the MAC of a store's content.
func verifyMAC(content, mac []byte, password string) error {
	var m macData
	if _, err := asn1.Unmarshal(mac, &m); err == nil && macHashes[m.Digest.Scheme.Algorithm.String()] != nil {
		return m.verify(macHashes[m.Digest.Scheme.Algorithm.String()], content, password)
	}
	// The library checks the MAC before the content.
	_, err := pkcs12.DecodeTrustStore(element(tagSequence, marshal(3), dataSection(content), mac), password)
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return ErrPassword
	}
	if err == nil {
		return nil
	}
	// The error may be about the content or about the MAC's algorithm. Only a
	// supported algorithm notices that the content is another.
	_, probe := pkcs12.DecodeTrustStore(element(tagSequence, marshal(3), dataSection(nil), mac), password)
	if !errors.Is(probe, pkcs12.ErrIncorrectPassword) {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return nil
}

func (m macData) verify(newHash func() hash.Hash, content []byte, password string) error {
	const purposeMAC = 3 // RFC 7292, appendix B.3
	h := newHash()
	sum := func(b []byte) []byte {
		h.Reset()
		h.Write(b)
		return h.Sum(nil)
	}
	for _, form := range passwordForms(password) {
		mac := hmac.New(newHash, pbkdf(sum, h.Size(), h.BlockSize(), m.Salt, form, m.Iterations, purposeMAC, h.Size()))
		if mac.Write(content); hmac.Equal(mac.Sum(nil), m.Digest.Value) {
			return nil
		}
	}
	return ErrPassword
}
