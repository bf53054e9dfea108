package keystore

import (
	"bytes"
	"errors"
	"testing"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

func TestAJKSTrustStoreOpensWithItsPasswordOrNone(t *testing.T) {
	certificate := []byte("certificate")
	store := jks.New()
	entry := jks.TrustedCertificateEntry{Certificate: jks.Certificate{Type: "X509", Content: certificate}}
	var file bytes.Buffer
	if err := errors.Join(store.SetTrustedCertificateEntry("ca", entry), store.Store(&file, []byte("changeit"))); err != nil {
		t.Fatal(err)
	}

	for _, suffix := range []string{"", "\n"} { // Java ignores what follows the digest
		data := []byte(file.String() + suffix)
		for _, password := range []string{"changeit", ""} {
			got, err := jksFormat{}.trusted(data, Store{Password: password})
			if err != nil || len(got) != 1 || !bytes.Equal(got[0], certificate) {
				t.Errorf("password %q, suffix %q: trusted = %q, %v; want the certificate", password, suffix, got, err)
			}
		}
		if _, err := (jksFormat{}).trusted(data, Store{Password: "wrong"}); !errors.Is(err, ErrPassword) {
			t.Errorf("a wrong password, suffix %q: error = %v, want %v", suffix, err, ErrPassword)
		}
	}
}
