package keystore

import (
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"

	"github.com/youmark/pkcs8"
)

var (
	errKeyEncryption = errors.New("the encryption of the private key is not supported; convert it with openssl pkcs8 -topk8 -v2 aes256")
	errCorruptKey    = fmt.Errorf("%w: the encrypted private key is corrupt", ErrFormat)
)

// decryptPKCS8 decrypts an EncryptedPrivateKeyInfo (RFC 5958).
func decryptPKCS8(der []byte, password string) (any, error) {
	const oidPBES2 = "1.2.840.113549.1.5.13"
	var info encryptedInfo
	if _, err := asn1.Unmarshal(der, &info); err != nil {
		return nil, errCorruptKey
	}
	plain, err := info.decrypt(password, ErrKeyPassword)
	switch {
	case err == nil:
		return parseKey(plain)
	case errors.Is(err, ErrKeyPassword):
		return nil, err
	case info.Scheme.Algorithm.String() != oidPBES2:
		return nil, errKeyEncryption
	}
	// This library has more ciphers and scrypt, but misreads keytool's parameters.
	key, _, err := pkcs8.ParsePrivateKey(der, []byte(password))
	switch {
	case err == nil:
		return key, nil
	case strings.Contains(err.Error(), "unsupported"):
		return nil, errKeyEncryption
	}
	return nil, ErrKeyPassword
}
