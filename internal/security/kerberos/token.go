package kerberos

import (
	"bytes"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

// A context token (RFC 4121, section 4.1) is
//
//	[APPLICATION 0] { mechanism OID, 2-byte token id, Kerberos message }
const (
	mechanismOID = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02" // 1.2.840.113554.1.2.2
	requestID    = "\x01\x00"
	replyID      = "\x02\x00"
)

// noSecurityLayer is the only offer and choice: a bit mask and a 3-byte buffer size.
const noSecurityLayer = "\x01\x00\x00\x00"

const aesNames = "aes256-cts-hmac-sha1-96 aes128-cts-hmac-sha1-96 aes256-cts-hmac-sha384-192 aes128-cts-hmac-sha256-128"

func isAES(etype int32) bool {
	return etype >= etypeID.AES128_CTS_HMAC_SHA1_96 && etype <= etypeID.AES256_CTS_HMAC_SHA384_192
}

func contextToken(id string, message []byte) ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: append([]byte(mechanismOID+id), message...)})
}

func parseRequestToken(token []byte) ([]byte, error) {
	var outer asn1.RawValue
	_, err := asn1.Unmarshal(token, &outer)
	message, ok := bytes.CutPrefix(outer.Bytes, []byte(mechanismOID+requestID))
	if err != nil || !ok || outer.Class != asn1.ClassApplication || outer.Tag != 0 {
		return nil, errors.New("not a Kerberos 5 GSSAPI token")
	}
	return message, nil
}

// securityContext is one side of an established GSS context.
type securityContext struct {
	key      types.EncryptionKey
	sequence uint32
	acceptor bool
}

func usage(fromAcceptor bool) uint32 {
	if fromAcceptor {
		return keyusage.GSSAPI_ACCEPTOR_SEAL
	}
	return keyusage.GSSAPI_INITIATOR_SEAL
}

// wrap signs a message (RFC 4121, section 4.2.6.2).
func (c securityContext) wrap(payload string) ([]byte, error) {
	if !isAES(c.key.KeyType) {
		return nil, fmt.Errorf("the session key has encryption type %d; only AES is supported", c.key.KeyType)
	}
	t := gssapi.WrapToken{SndSeqNum: uint64(c.sequence), Payload: []byte(payload)}
	if c.acceptor {
		t.Flags = 1
	}
	if err := t.SetCheckSum(c.key, usage(c.acceptor)); err != nil {
		return nil, err
	}
	t.EC = uint16(len(t.CheckSum))
	return t.Marshal()
}

// verifyLayers checks that the peer signed token and agrees to no security layer.
func (c securityContext) verifyLayers(token []byte) error {
	if len(token) > gssapi.HdrLen { // Windows rotates what follows the header
		body := token[gssapi.HdrLen:]
		n := int(binary.BigEndian.Uint16(token[6:])) % len(body)
		token = slices.Concat(token[:gssapi.HdrLen], body[n:], body[:n])
	}
	var t gssapi.WrapToken
	if err := t.Unmarshal(token, !c.acceptor); err != nil {
		return fmt.Errorf("invalid GSSAPI wrap token: %w", err)
	}
	if ok, _ := t.Verify(c.key, usage(!c.acceptor)); !ok { // its error has the right checksum
		return errors.New("the GSSAPI wrap token has a wrong checksum")
	}
	if len(t.Payload) < len(noSecurityLayer) || t.Payload[0]&noSecurityLayer[0] == 0 {
		return errors.New("the peer requires a SASL security layer; use TLS instead")
	}
	return nil
}
