package keystore

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
)

// Inline reads the stores, and returns their content as the ssl.* properties that hold PEM.
func (s Settings) Inline() (map[string]string, error) {
	loaded, err := s.Load()
	if err != nil {
		return nil, err
	}
	properties := map[string]string{}
	add := func(name, kind string, ders ...[]byte) {
		for _, der := range ders {
			properties[name] += string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
		}
	}
	if len(loaded.KeyPairs) > 1 {
		return nil, fmt.Errorf("key store %s: it must contain only one private key", s.Keys)
	}
	for _, pair := range loaded.KeyPairs {
		key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
		if err != nil {
			return nil, fmt.Errorf("key store %s: %w", s.Keys, err)
		}
		add("ssl.keystore.key", "PRIVATE KEY", key)
		add("ssl.keystore.certificate.chain", "CERTIFICATE", pair.Certificate...)
	}
	if !s.Trusted.isSet() {
		return properties, nil
	}
	trusted, err := decode(s.Trusted, format.trusted)
	add("ssl.truststore.certificates", "CERTIFICATE", trusted...)
	return properties, err
}
