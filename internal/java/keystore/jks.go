package keystore

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

type jksFormat struct{}

// jksPassword returns one byte per character; the library widens each to UTF-16.
func jksPassword(password string) (latin1 []byte) {
	for _, r := range password {
		latin1 = append(latin1, byte(r))
	}
	return latin1
}

func loadJKS(data []byte, password string) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	reader := bytes.NewReader(data)
	switch err := store.Load(reader, jksPassword(password)); {
	case err == nil:
	case !strings.Contains(err.Error(), "invalid digest"):
		return store, fmt.Errorf("%w: %w", ErrFormat, err)
	case strings.ContainsFunc(password, func(r rune) bool { return r > unicode.MaxLatin1 }):
		return store, errors.New("a JKS password with characters outside Latin-1 is not supported; convert the store with keytool -importkeystore -deststoretype PKCS12")
	case password != "":
		return store, ErrPassword
	default: // without a password, Java skips the integrity check
		entries := data[:len(data)-reader.Len()-sha1.Size]
		return store, store.Load(bytes.NewReader(withEmptyPassword(entries)), nil)
	}
	return store, nil
}

// withEmptyPassword completes a store with the digest for no password, since the library always checks one.
func withEmptyPassword(entries []byte) []byte {
	digest := sha1.Sum(slices.Concat([]byte("Mighty Aphrodite"), entries)) // the format's constant
	return slices.Concat(entries, digest[:])
}

func (jksFormat) keyPairs(data []byte, s Store) (pairs []tls.Certificate, err error) {
	store, err := loadJKS(data, s.Password)
	if err != nil {
		return nil, err
	}
	for _, alias := range store.Aliases() {
		if store.IsPrivateKeyEntry(alias) {
			p, err := jksKeyPair(store, alias, cmp.Or(s.KeyPassword, s.Password))
			if err != nil {
				return nil, fmt.Errorf("alias %q: %w", alias, err)
			}
			pairs = append(pairs, p)
		}
	}
	return pairs, nil
}

func jksKeyPair(store jks.KeyStore, alias, password string) (tls.Certificate, error) {
	entry, err := store.GetPrivateKeyEntry(alias, jksPassword(password))
	if err != nil {
		return tls.Certificate{}, ErrKeyPassword
	}
	key, err := parseKey(entry.PrivateKey)
	if err != nil {
		return tls.Certificate{}, err
	}
	var chain [][]byte
	for _, c := range entry.CertificateChain {
		chain = append(chain, c.Content)
	}
	return pair(key, chain)
}

// trusted returns the trusted entries and, as Java does, the first certificate
// of each key entry, but not its issuers.
func (jksFormat) trusted(data []byte, s Store) ([][]byte, error) {
	store, err := loadJKS(data, s.Password)
	if err != nil {
		return nil, err
	}
	var ders [][]byte
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			ders = append(ders, entry.Certificate.Content)
		} else if chain, err := store.GetPrivateKeyEntryCertificateChain(alias); err == nil && len(chain) > 0 {
			ders = append(ders, chain[0].Content)
		}
	}
	return ders, nil
}
