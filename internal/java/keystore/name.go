package keystore

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// keyword returns the name of an attribute type that RFC 2253 names, or "".
func keyword(oid string) string {
	return map[string]string{
		"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
		"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
	}[oid]
}

// attributeSET is a relative distinguished name; package asn1 reads the suffix.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// SubjectName returns the distinguished name of a certificate as Java's
// X500Principal.getName spells it, which is what ACLs contain. Go's own form
// reorders attributes and escapes differently.
func SubjectName(c *x509.Certificate) string {
	var sequence []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &sequence); err != nil {
		return "#" + hex.EncodeToString(c.RawSubject) // equal to no other name
	}
	var names []string
	for _, set := range slices.Backward(sequence) {
		var parts []string
		for _, a := range set {
			parts = append(parts, attribute(a.Type.String(), a.Value.FullBytes))
		}
		names = append(names, strings.Join(parts, "+"))
	}
	return strings.Join(names, ",")
}

func attribute(oid string, der []byte) string {
	name := keyword(oid)
	if name == "" {
		return oid + "=#" + hex.EncodeToString(der)
	}
	var value string
	if _, err := asn1.Unmarshal(der, &value); err != nil || der[0] == asn1.TagNumericString {
		return name + "=#" + hex.EncodeToString(der)
	}
	first, end := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	out := []byte(name + "=")
	for i, c := range []byte(value) {
		switch {
		case c == 0:
			out = append(out, `\00`...)
		case i < first || i >= end || strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			out = append(out, '\\', c)
		default:
			out = append(out, c)
		}
	}
	return string(out)
}
