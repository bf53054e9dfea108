package keystore

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// A PKCS12 store (RFC 7292) is a MAC and a list of sections, each a list of bags
// that may be encrypted as a whole. The library reads only a few layouts with one
// password, so this file takes a store apart and passes it the pieces.

const (
	oidData           = "1.2.840.113549.1.7.1"
	oidKeyBag         = "1.2.840.113549.1.12.10.1.1"
	oidShroudedKeyBag = "1.2.840.113549.1.12.10.1.2"
	oidCertBag        = "1.2.840.113549.1.12.10.1.3"
	// javaTrustedOID is the attribute with which Java marks a trusted entry.
	javaTrustedOID = "2.16.840.1.113894.746875.1.1"
)

// typed is a ContentInfo or a SafeBag.
type typed struct {
	Raw   asn1.RawContent
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue `asn1:"tag:0"`
}

// pkcs12Content is the content of a PKCS12 store.
type pkcs12Content struct {
	keys      []any
	encrypted [][]byte // keys as EncryptedPrivateKeyInfo
	// certs are in the order of the file. The library does not report which of a
	// section's certificates are trusted entries unless all are.
	certs      []*x509.Certificate
	hasTrusted bool                // at least one of certs is a trusted entry
	trusted    []*x509.Certificate // known to be trusted entries; not in certs
}

func loadPKCS12(data []byte, password string) (c pkcs12Content, err error) {
	var store struct {
		Version  int
		AuthSafe typed
		MAC      asn1.RawValue `asn1:"optional"`
	}
	if unmarshalBER(data, &store) != nil || store.Version != 3 || store.AuthSafe.Type.String() != oidData {
		return c, ErrFormat
	}
	hasMAC := len(store.MAC.FullBytes) > 0
	var content []byte
	var sections []typed
	if _, err := asn1.Unmarshal(store.AuthSafe.Value.Bytes, &content); err != nil || unmarshalBER(content, &sections) != nil {
		return c, ErrFormat
	}
	if hasMAC {
		if err := verifyMAC(dataSection(content), store.MAC.FullBytes, password); err != nil {
			return c, err
		}
	}
	for _, section := range sections {
		if section.Type.String() == oidData {
			err = c.addPlain(section, password)
		} else if err = c.addCertificates(joinChunks(section), password); err != nil && !hasMAC {
			err = fmt.Errorf("%w, or: %w", ErrPassword, err)
		}
		if err != nil {
			return c, err
		}
	}
	return c, nil
}

// verifyMAC relies on the library checking the MAC before the content.
func verifyMAC(authSafe, mac []byte, password string) error {
	_, err := pkcs12.DecodeTrustStore(element(tagSequence, marshal(3), authSafe, mac), password)
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return ErrPassword
	}
	if err == nil {
		return nil
	}
	// The error may be about the content or about the MAC's algorithm. Only a
	// supported algorithm notices that the content is another.
	_, probe := pkcs12.DecodeTrustStore(element(tagSequence, marshal(3), plainSection(), mac), password)
	if !errors.Is(probe, pkcs12.ErrIncorrectPassword) {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return nil
}

func (c *pkcs12Content) addPlain(section typed, password string) error {
	var content []byte
	var bags []typed
	if _, err := asn1.Unmarshal(section.Value.Bytes, &content); err != nil || unmarshalBER(content, &bags) != nil {
		return ErrFormat
	}
	for _, bag := range bags {
		switch bag.Type.String() {
		case oidShroudedKeyBag:
			c.encrypted = append(c.encrypted, bag.Value.Bytes)
		case oidKeyBag:
			key, err := parseKey(bag.Value.Bytes)
			if err != nil {
				return err
			}
			c.keys = append(c.keys, key)
		case oidCertBag:
			if err := c.addCertificates(plainSection(bag.Raw), password); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *pkcs12Content) addCertificates(section []byte, password string) error {
	alone := sealPKCS12(password, section)
	if certs, err := pkcs12.DecodeTrustStore(alone, password); err == nil {
		c.trusted = append(c.trusted, certs...)
		return nil
	}
	// DecodeChain needs exactly one key. The section rarely has it.
	placeholder, _ := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	_, first, rest, err := pkcs12.DecodeChain(sealPKCS12(password, section, plainSection(keyBag(1, placeholder))), password)
	if err != nil && strings.Contains(err.Error(), "exactly one key bag") {
		var key any
		key, first, rest, err = pkcs12.DecodeChain(alone, password)
		c.keys = append(c.keys, key)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	c.certs = append(append(c.certs, first), rest...)
	//lint:ignore SA1019 only its error is used, which names an attribute that it does not know
	_, err = pkcs12.ToPEM(sealPKCS12(password, section, plainSection()), password)
	c.hasTrusted = c.hasTrusted || err != nil && strings.Contains(err.Error(), javaTrustedOID)
	return nil
}

// joinChunks returns an encrypted section with its ciphertext in one piece. The
// ciphertext has an implicit tag, so unmarshalBER cannot tell that it is chunked.
func joinChunks(section typed) []byte {
	var data struct {
		Version int
		Info    struct{ Type, Algorithm, Ciphertext asn1.RawValue }
	}
	if _, err := asn1.Unmarshal(section.Value.Bytes, &data); err != nil || !data.Info.Ciphertext.IsCompound {
		return section.Raw
	}
	_, joined, _, _ := readBER(element(tagOctetString|constructed, data.Info.Ciphertext.Bytes), 0)
	info := element(tagSequence, data.Info.Type.FullBytes, data.Info.Algorithm.FullBytes, element(tagExplicit0&^constructed, joined))
	return element(tagSequence, marshal(section.Type), element(tagExplicit0, element(tagSequence, marshal(data.Version), info)))
}

// marshal encodes an integer or a valid object identifier, which cannot fail.
func marshal[T int | asn1.ObjectIdentifier](v T) []byte {
	der, _ := asn1.Marshal(v)
	return der
}

func rsadsiOID(arcs ...int) []byte {
	return marshal(append(asn1.ObjectIdentifier{1, 2, 840, 113549}, arcs...))
}

// keyBag returns a bag of kind 1 (a plain key) or 2 (an encrypted one).
func keyBag(kind int, key []byte) []byte {
	return element(tagSequence, rsadsiOID(1, 12, 10, 1, kind), element(tagExplicit0, key))
}

// dataSection returns a ContentInfo of type data.
func dataSection(content []byte) []byte {
	return element(tagSequence, rsadsiOID(1, 7, 1), element(tagExplicit0, element(tagOctetString, content)))
}

// plainSection returns a section with a list of elements.
func plainSection(list ...[]byte) []byte { return dataSection(element(tagSequence, list...)) }

// sealPKCS12 returns a store of these sections. It never leaves memory; its MAC
// (RFC 9579) is there because the library needs one.
func sealPKCS12(password string, sections ...[]byte) []byte {
	salt := make([]byte, 16)
	key, _ := pbkdf2.Key(sha256.New, password, salt, 1, sha256.Size) // without it the library rejects the MAC
	mac := hmac.New(sha256.New, key)
	mac.Write(element(tagSequence, sections...))
	hmacSHA256 := element(tagSequence, rsadsiOID(2, 9))
	kdf := element(tagSequence, rsadsiOID(1, 5, 12), element(tagSequence, element(tagOctetString, salt), marshal(1), marshal(sha256.Size), hmacSHA256))
	pbmac1 := element(tagSequence, rsadsiOID(1, 5, 14), element(tagSequence, kdf, hmacSHA256))
	digest := element(tagSequence, pbmac1, element(tagOctetString, mac.Sum(nil)))
	return element(tagSequence, marshal(3), plainSection(sections...), element(tagSequence, digest, element(tagOctetString, salt)))
}
