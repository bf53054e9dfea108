package keystore

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
)

// A PKCS12 store (RFC 7292) is a MAC and a list of sections, each a list of bags
// that may be encrypted as a whole. The library reads only a few layouts with one
// password, so this file takes a store apart and leaves it the cryptography (pbe.go).

const (
	oidData           = "1.2.840.113549.1.7.1"
	oidKeyBag         = "1.2.840.113549.1.12.10.1.1"
	oidShroudedKeyBag = "1.2.840.113549.1.12.10.1.2"
	oidCertBag        = "1.2.840.113549.1.12.10.1.3"
	oidLocalKeyID     = "1.2.840.113549.1.9.21"
	// oidJavaTrusted is the attribute with which Java marks a trusted entry.
	oidJavaTrusted = "2.16.840.1.113894.746875.1.1"
)

// typed is a ContentInfo, a SafeBag or a CertBag.
type typed struct {
	Raw        asn1.RawContent
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0"`
	Attributes []struct {
		Type   asn1.ObjectIdentifier
		Values asn1.RawValue
	} `asn1:"set,optional"`
}

// attribute returns the encoded values of a bag's attribute, or "".
func (bag typed) attribute(oid string) string {
	for _, a := range bag.Attributes {
		if a.Type.String() == oid {
			return string(a.Values.FullBytes)
		}
	}
	return ""
}

// pkcs12Content is the content of a PKCS12 store, in the order of the file.
type pkcs12Content struct {
	keys  []pkcs12Key
	certs []pkcs12Certificate
}

type pkcs12Key struct {
	der       []byte
	id        string
	encrypted bool
}

type pkcs12Certificate struct {
	der     []byte
	keyID   string // of the key entry whose chain it starts
	trusted bool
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

	var content []byte
	var sections []typed
	if _, err := asn1.Unmarshal(store.AuthSafe.Value.Bytes, &content); err != nil || unmarshalBER(content, &sections) != nil {
		return c, ErrFormat
	}
	if len(store.MAC.FullBytes) > 0 {
		if err := verifyMAC(content, store.MAC.FullBytes, password); err != nil {
			return c, err
		}
	}

	for _, section := range sections {
		bags, err := openSection(section, password)
		if err != nil {
			return c, err
		}
		for _, bag := range bags {
			if err := c.add(bag); err != nil {
				return c, err
			}
		}
	}
	return c, nil
}

func openSection(section typed, password string) (bags []typed, err error) {
	var content []byte
	if section.Type.String() != oidData {
		content, err = decryptSection(section, password)
	} else if _, err := asn1.Unmarshal(section.Value.Bytes, &content); err != nil {
		return nil, ErrFormat
	}
	if err == nil && unmarshalBER(content, &bags) != nil {
		err = ErrFormat
	}
	return bags, err
}

func decryptSection(section typed, password string) ([]byte, error) {
	var data struct {
		Version int
		Info    struct {
			Type       asn1.ObjectIdentifier
			Scheme     pkix.AlgorithmIdentifier
			Ciphertext asn1.RawValue
		}
	}
	if _, err := asn1.Unmarshal(section.Value.Bytes, &data); err != nil {
		return nil, ErrFormat
	}
	info := encryptedInfo{data.Info.Scheme, data.Info.Ciphertext.Bytes}
	if data.Info.Ciphertext.IsCompound { // its tag is implicit, so unmarshalBER has not joined the chunks
		_, info.Ciphertext, _, _ = readBER(element(tagOctetString|constructed, info.Ciphertext), 0)
	}
	content, err := info.decrypt(password, ErrPassword)
	if err != nil && !errors.Is(err, ErrPassword) {
		err = fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return content, err
}

// add ignores bags of other types, such as secret keys.
func (c *pkcs12Content) add(bag typed) error {
	switch kind, id := bag.Type.String(), bag.attribute(oidLocalKeyID); kind {
	case oidKeyBag, oidShroudedKeyBag:
		c.keys = append(c.keys, pkcs12Key{bag.Value.Bytes, id, kind == oidShroudedKeyBag})
	case oidCertBag:
		var cert typed
		var der []byte
		if unmarshalBER(bag.Value.Bytes, &cert) != nil || unmarshalBER(cert.Value.Bytes, &der) != nil {
			return ErrFormat
		}
		c.certs = append(c.certs, pkcs12Certificate{der, id, bag.attribute(oidJavaTrusted) != ""})
	}
	return nil
}

// marshal encodes an integer or a valid object identifier, which cannot fail.
func marshal[T int | asn1.ObjectIdentifier](v T) []byte {
	der, _ := asn1.Marshal(v)
	return der
}

func rsadsiOID(arcs ...int) []byte {
	return marshal(append(asn1.ObjectIdentifier{1, 2, 840, 113549}, arcs...))
}

// dataSection returns a ContentInfo of type data.
func dataSection(content []byte) []byte {
	return element(tagSequence, rsadsiOID(1, 7, 1), element(tagExplicit0, element(tagOctetString, content)))
}
