package keystore

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/java/textfile"
)

type pemFormat struct{}

// LoadPEM reads a certificate chain and its key from two files, which may be the
// same, with the tolerance of a PEM key store.
func LoadPEM(chainFile, keyFile string) (tls.Certificate, error) {
	var data []byte
	for _, path := range slices.Compact([]string{chainFile, keyFile}) {
		text, err := textfile.Read(path, maxStoreSize)
		if err != nil {
			return tls.Certificate{}, err
		}
		data = append(data, text...)
	}
	pairs, err := pemFormat{}.keyPairs(data, Store{})
	if err != nil || len(pairs) == 0 {
		return tls.Certificate{}, cmp.Or(err, errNoKey)
	}
	return pairs[0], nil
}

// pemBlocks is more lenient than package pem: a properties file joins continued
// lines, so a block may be on one line with spaces in it.
func pemBlocks(data []byte) (blocks []*pem.Block, err error) {
	const begin, dashes = "-----BEGIN ", "-----"
	for _, part := range bytes.Split(data, []byte(begin))[1:] {
		if block, _ := pem.Decode(append([]byte(begin), part...)); block != nil {
			blocks = append(blocks, block)
			continue
		}
		label, rest, _ := strings.Cut(string(part), dashes)
		body, _, ended := strings.Cut(rest, "-----END ")
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
		if err != nil || !ended {
			return nil, fmt.Errorf("%w: PEM block %d is truncated or not base64", ErrFormat, len(blocks)+1)
		}
		blocks = append(blocks, &pem.Block{Type: label, Bytes: der})
	}
	return blocks, nil
}

func pemCertificates(blocks []*pem.Block) (ders [][]byte) {
	for _, block := range blocks {
		if block.Type == "CERTIFICATE" {
			ders = append(ders, block.Bytes)
		}
	}
	return ders
}

func (pemFormat) keyPairs(data []byte, s Store) ([]tls.Certificate, error) {
	blocks, err := pemBlocks(data)
	for _, block := range blocks {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			key, err := pemKey(block, cmp.Or(s.KeyPassword, s.Password))
			if err != nil {
				return nil, err
			}
			p, err := pair(key, pemCertificates(blocks))
			return []tls.Certificate{p}, err
		}
	}
	return nil, err
}

func pemKey(block *pem.Block, password string) (any, error) {
	if block.Type == "ENCRYPTED PRIVATE KEY" {
		return decryptPKCS8(block.Bytes, password)
	}
	if block.Headers["DEK-Info"] != "" { // Java does not read these either
		return nil, errKeyEncryption
	}
	return parseKey(block.Bytes)
}

func (pemFormat) trusted(data []byte, _ Store) ([][]byte, error) {
	blocks, err := pemBlocks(data)
	return pemCertificates(blocks), err
}

// derFormat is one certificate without PEM armor, as keytool -exportcert writes it.
type derFormat struct{}

func (derFormat) keyPairs([]byte, Store) ([]tls.Certificate, error) {
	return nil, fmt.Errorf("%w: it is a DER certificate", errNoKey)
}

func (derFormat) trusted(data []byte, _ Store) ([][]byte, error) { return [][]byte{data}, nil }
