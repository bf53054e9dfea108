package keystore

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/youmark/pkcs8"
)

var errKeyEncryption = errors.New("the encryption of the private key is not supported; convert it with openssl pkcs8 -topk8 -v2 aes256")

// decryptPKCS8 decrypts an EncryptedPrivateKeyInfo (RFC 5958).
func decryptPKCS8(der []byte, password string) (any, error) {
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	if _, err := asn1.Unmarshal(der, &info); err != nil {
		return nil, fmt.Errorf("%w: the encrypted private key is corrupt", ErrFormat)
	}
	switch info.Algorithm.Algorithm.String() {
	case "1.2.840.113549.1.5.13": // PBES2
		key, _, err := pkcs8.ParsePrivateKey(der, []byte(password))
		if err == nil {
			return key, nil
		}
		if !strings.Contains(err.Error(), "unsupported") {
			return nil, ErrKeyPassword
		}
	case "1.2.840.113549.1.12.1.3", "1.2.840.113549.1.12.1.5", "1.2.840.113549.1.12.1.6": // SHA-1 with 3DES or RC2
		// Kafka on Java 17 cannot read PBES2, so its users have these. The library
		// decrypts them only inside a PKCS12 store.
		store, err := wrapInPKCS12(der, password)
		if err != nil {
			return nil, err
		}
		c, err := loadPKCS12(store, password)
		if err != nil {
			return nil, ErrKeyPassword
		}
		return c.keys[0], nil
	}
	return nil, errKeyEncryption
}

// wrapInPKCS12 returns a store (RFC 7292) that holds only this encrypted key. It
// never leaves memory; its MAC (RFC 9579) is there because the decoder needs one.
func wrapInPKCS12(key []byte, password string) ([]byte, error) {
	salt := make([]byte, 16)
	macKey, err := pbkdf2.Key(sha256.New, password, salt, 1, sha256.Size)
	der := func(v any) []byte {
		b, failed := asn1.Marshal(v)
		err = errors.Join(err, failed)
		return b
	}
	sequence := func(parts ...[]byte) []byte {
		return der(asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true, Bytes: slices.Concat(parts...)})
	}
	explicit := func(b []byte) []byte {
		return der(asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: b})
	}
	oid := func(arcs ...int) []byte { return der(append(asn1.ObjectIdentifier{1, 2, 840, 113549}, arcs...)) }
	data := func(b []byte) []byte { return sequence(oid(1, 7, 1), explicit(der(b))) }

	keyBag := sequence(oid(1, 12, 10, 1, 2), explicit(key))
	content := sequence(data(sequence(keyBag)), data(sequence()))
	hmacSHA256 := sequence(oid(2, 9))
	kdf := sequence(oid(1, 5, 12), sequence(der(salt), der(1), der(sha256.Size), hmacSHA256))
	pbmac1 := sequence(oid(1, 5, 14), sequence(kdf, hmacSHA256))
	mac := hmac.New(sha256.New, macKey)
	mac.Write(content)
	store := sequence(der(3), data(content), sequence(sequence(pbmac1, der(mac.Sum(nil))), der(salt)))
	return store, err
}
