package security

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"log/slog"
	"strings"
	"testing"

	"barnabas/test/support/real"
)

func TestAChangedUserNameIsLoggedOnce(t *testing.T) {
	stores := real.PEM(t)
	c := broker(t, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SSL", "ssl.keystore.type=PEM",
		"ssl.keystore.location="+stores.Server, "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/U")
	var log strings.Builder
	m := NewManager(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})

	for _, name := range []string{"Strauß", "Müller", "Strauß"} {
		if err := m.Update(c); err != nil {
			t.Fatal(err)
		}
		subject := pkix.Name{CommonName: name}
		raw, err := asn1.Marshal(subject.ToRDNSequence())
		if err != nil {
			t.Fatal(err)
		}
		login := tls.ConnectionState{PeerCertificates: []*x509.Certificate{{Subject: subject, RawSubject: raw}}}
		if _, err := m.Listener("S").CertificatePrincipal(login); err != nil {
			t.Fatal(err)
		}
	}

	const want = "principal=User:STRAUSS previous_principal=User:STRAUß"
	if got := log.String(); strings.Count(got, "previous_principal") != 1 || !strings.Contains(got, want) {
		t.Errorf("log = %q, want one line with %q", got, want)
	}
}
