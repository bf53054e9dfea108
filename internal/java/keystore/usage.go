package keystore

import (
	"crypto/x509"
	"encoding/asn1"
	"fmt"
)

var (
	oidKeyUsage         = asn1.ObjectIdentifier{2, 5, 29, 15}
	oidNetscapeCertType = asn1.ObjectIdentifier{2, 16, 840, 1, 113730, 1, 1}
)

// verifyClientUsage rejects a client certificate that was issued for another
// purpose. Go checks only the extended key usage. Like Java, it exempts a
// certificate that is itself in the trust store.
func verifyClientUsage(chain []*x509.Certificate) error {
	if len(chain) == 1 {
		return nil
	}
	leaf := chain[0]
	for _, e := range leaf.Extensions {
		var types asn1.BitString
		if e.Id.Equal(oidKeyUsage) && leaf.KeyUsage&x509.KeyUsageDigitalSignature == 0 {
			return fmt.Errorf("the key usage of client certificate %q lacks digitalSignature", SubjectName(leaf))
		}
		if e.Id.Equal(oidNetscapeCertType) {
			if _, err := asn1.Unmarshal(e.Value, &types); err != nil || types.At(0) == 0 {
				return fmt.Errorf("the nsCertType of client certificate %q lacks client", SubjectName(leaf))
			}
		}
	}
	return nil
}
