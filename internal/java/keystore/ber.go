package keystore

import (
	"encoding/asn1"
	"errors"
	"slices"
)

const (
	constructed    = 0x20
	tagOctetString = 0x04
	tagSequence    = 0x30
	tagExplicit0   = 0xa0
	maxBERDepth    = 32
)

var errBER = errors.New("malformed ASN.1")

// element encodes a tag and its content in DER.
func element(tag byte, content ...[]byte) []byte {
	der, _ := asn1.Marshal(asn1.RawValue{ // a RawValue always encodes
		Class: int(tag >> 6), IsCompound: tag&constructed != 0, Tag: int(tag & 0x1f), Bytes: slices.Concat(content...),
	})
	return der
}

// unmarshalBER is asn1.Unmarshal that also takes what Bouncy Castle and Windows
// write: indefinite or padded lengths, and octet strings in chunks.
func unmarshalBER(ber []byte, v any) error {
	tag, content, _, err := readBER(ber, 0)
	if err == nil {
		_, err = asn1.Unmarshal(element(tag, content), v)
	}
	return err
}

// readBER returns the first element of ber with its content in DER.
func readBER(ber []byte, depth int) (tag byte, content, rest []byte, err error) {
	if len(ber) < 2 || ber[0]&0x1f == 0x1f || depth > maxBERDepth {
		return 0, nil, nil, errBER
	}

	tag, length, body := ber[0], int(ber[1]), ber[2:]
	indefinite := length == 0x80 && tag&constructed != 0
	if !indefinite {
		if size := length - 0x80; size >= 0 {
			if size == 0 || size > len(body) {
				return 0, nil, nil, errBER
			}
			length = 0
			for _, b := range body[:size] {
				length = min(length<<8|int(b), maxStoreSize+1)
			}
			body = body[size:]
		}
		if length > len(body) {
			return 0, nil, nil, errBER
		}
		body, rest = body[:length], body[length:]
	}

	if tag&constructed == 0 {
		return tag, body, rest, nil
	}

	chunked := tag == tagOctetString|constructed
	for indefinite || len(body) > 0 {
		if indefinite && len(body) >= 2 && body[0] == 0 && body[1] == 0 {
			rest = body[2:]
			break
		}
		childTag, child, after, err := readBER(body, depth+1)
		if err != nil {
			return 0, nil, nil, err
		}
		if body = after; !chunked {
			child = element(childTag, child)
		}
		content = append(content, child...)
	}
	if chunked {
		tag = tagOctetString
	}
	return tag, content, rest, nil
}
