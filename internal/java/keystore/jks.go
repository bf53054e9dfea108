package keystore

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"crypto/subtle"
	"crypto/tls"
	"encoding/asn1"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
)

// A JKS store is big-endian. Texts have a length of 2 bytes, blobs one of 4.
//
//	store:       magic (4) | version (4) | count (4) | entries | SHA-1 (20)
//	key entry:   1 (4) | alias | date (8) | encrypted key | count (4) | certificates
//	trusted:     2 (4) | alias | date (8) | certificate
//	certificate: type, from version 2 | DER
//
// It is read here because keystore-go takes only Latin-1 passwords.
type jksFormat struct{}

const (
	jksKeyEntry     = 1
	jksTrustedEntry = 2
	jksDigestSalt   = "Mighty Aphrodite"
	oidJKSKey       = "1.3.6.1.4.1.42.2.17.1.1"
)

type jksEntry struct {
	alias string
	key   []byte // EncryptedPrivateKeyInfo; nil in a trusted entry
	chain [][]byte
}

// jksReader returns zero values once the data has ended.
type jksReader struct {
	rest      []byte
	truncated bool
}

func (r *jksReader) take(n uint64) (b []byte) {
	if r.truncated = r.truncated || n > uint64(len(r.rest)); !r.truncated {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

func (r *jksReader) number(size uint64) (n uint64) {
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

// utf16Password returns a password as Java's characters.
func utf16Password(password string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(password)) {
		b = binary.BigEndian.AppendUint16(b, unit)
	}
	return b
}

func jksDigest(password string, data ...[]byte) []byte {
	sum := sha1.Sum(append(utf16Password(password), slices.Concat(data...)...))
	return sum[:]
}

// loadJKS returns the entries in the order of their aliases.
func loadJKS(data []byte, password string) (entries []jksEntry, err error) {
	r := &jksReader{rest: data}
	r.take(4)
	version := r.number(4)
	if version != 1 && version != 2 {
		return nil, ErrFormat
	}
	for n := r.number(4); n > 0 && !r.truncated; n-- {
		kind, e, certificates := r.number(4), jksEntry{alias: string(r.take(r.number(2)))}, uint64(1)
		if r.take(8); kind == jksKeyEntry {
			e.key, certificates = r.take(r.number(4)), r.number(4)
		} else if kind != jksTrustedEntry {
			return nil, ErrFormat
		}
		for ; certificates > 0 && !r.truncated; certificates-- {
			if version == 2 {
				r.take(r.number(2))
			}
			e.chain = append(e.chain, r.take(r.number(4)))
		}
		entries = append(entries, e)
	}
	content, digest := data[:len(data)-len(r.rest)], r.take(sha1.Size)
	if r.truncated {
		return nil, fmt.Errorf("%w: it is truncated", ErrFormat)
	}
	// Without a password, Java skips the integrity check too.
	if password != "" && !bytes.Equal(digest, jksDigest(password, []byte(jksDigestSalt), content)) {
		return nil, ErrPassword
	}
	slices.SortStableFunc(entries, func(a, b jksEntry) int { return strings.Compare(a.alias, b.alias) })
	return entries, nil
}

// keyPair recovers the key from salt (20) | masked key | digest (20). Each block of
// the mask is the digest of the block before it, starting from the salt.
func (e jksEntry) keyPair(password string) (tls.Certificate, error) {
	var info encryptedInfo
	if _, err := asn1.Unmarshal(e.key, &info); err != nil || info.Scheme.Algorithm.String() != oidJKSKey || len(info.Ciphertext) < 2*sha1.Size {
		return tls.Certificate{}, errCorruptKey
	}
	end := len(info.Ciphertext) - sha1.Size
	mask, der := info.Ciphertext[:sha1.Size], slices.Clone(info.Ciphertext[sha1.Size:end])
	for block := range slices.Chunk(der, sha1.Size) {
		mask = jksDigest(password, mask)
		subtle.XORBytes(block, block, mask)
	}
	if !bytes.Equal(info.Ciphertext[end:], jksDigest(password, der)) {
		return tls.Certificate{}, ErrKeyPassword
	}
	key, err := parseKey(der)
	if err != nil {
		return tls.Certificate{}, err
	}
	return pair(key, e.chain)
}

func (jksFormat) keyPairs(data []byte, s Store) (pairs []tls.Certificate, err error) {
	entries, err := loadJKS(data, s.Password)
	for _, e := range entries {
		if e.key != nil {
			p, err := e.keyPair(cmp.Or(s.KeyPassword, s.Password))
			if err != nil {
				return nil, fmt.Errorf("alias %q: %w", e.alias, err)
			}
			pairs = append(pairs, p)
		}
	}
	return pairs, err
}

// trusted returns the trusted entries and, as Java does, the first certificate
// of each key entry, but not its issuers.
func (jksFormat) trusted(data []byte, s Store) (ders [][]byte, err error) {
	entries, err := loadJKS(data, s.Password)
	for _, e := range entries {
		if len(e.chain) > 0 {
			ders = append(ders, e.chain[0])
		}
	}
	return ders, err
}
