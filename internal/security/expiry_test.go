package security

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
)

func TestAChainExpiresWithItsEarliestCertificate(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	tomorrow := time.Now().AddDate(0, 0, 1).Truncate(time.Second)
	pair := tls.Certificate{Leaf: &x509.Certificate{NotAfter: tomorrow.AddDate(1, 0, 0)}}
	for _, template := range []*x509.Certificate{pair.Leaf, {NotAfter: tomorrow}} {
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		pair.Certificate = append(pair.Certificate, der)
	}
	unrelated := &x509.Certificate{RawSubject: []byte("another CA")}
	if got := chainExpiry([]tls.Certificate{pair}, []*x509.Certificate{unrelated}); !got.Equal(tomorrow) {
		t.Errorf("expiry of the chain = %v, want %v", got, tomorrow)
	}
}
