package keystore

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"

	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"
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
		// That library misreads keytool's parameters, and takes no empty password.
		key, second := decryptKeyBag(der, password)
		if errors.Is(second, errKeyEncryption) && !strings.Contains(err.Error(), "unsupported") {
			return nil, ErrKeyPassword
		}
		return key, second
	case "1.2.840.113549.1.12.1.3", "1.2.840.113549.1.12.1.5", "1.2.840.113549.1.12.1.6": // SHA-1 with 3DES or RC2
		// Kafka on Java 17 cannot read PBES2, so its users have these.
		return decryptKeyBag(der, password)
	}
	return nil, errKeyEncryption
}

// decryptKeyBag uses the PKCS12 library, which decrypts keys only inside a store.
func decryptKeyBag(der []byte, password string) (any, error) {
	//lint:ignore SA1019 it is deprecated for its block labels, which parseKey ignores
	blocks, err := pkcs12.ToPEM(sealPKCS12(password, plainSection(keyBag(2, der)), plainSection()), password)
	switch {
	case err == nil:
		return parseKey(blocks[0].Bytes)
	case errors.As(err, new(pkcs12.NotImplementedError)) || strings.Contains(err.Error(), "not supported"):
		return nil, errKeyEncryption
	case strings.Contains(err.Error(), "parsing PKCS#8 private key") || strings.Contains(err.Error(), "unknown private key type"):
		return nil, errKeyType
	}
	return nil, ErrKeyPassword
}
