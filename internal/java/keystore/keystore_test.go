package keystore

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// Stores from keytool, and names as Java spells them, are tested in test/access/security.

// negotiate returns the cipher suite of a handshake, or "" if it fails.
func negotiate(t *testing.T, server, client Settings) string {
	t.Helper()
	s, err1 := server.Server()
	c, err2 := client.Client()
	l, err3 := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	accepted := make(chan error, 1)
	go func() {
		nc, err := l.Accept()
		if err == nil {
			defer nc.Close()
			err = tls.Server(nc, s).Handshake()
		}
		accepted <- err
	}()
	conn, err := tls.Dial("tcp", l.Addr().String(), ForHost(c, "localhost"))
	if err == nil {
		defer conn.Close()
	}
	if errors.Join(err, <-accepted) != nil {
		return ""
	}
	return tls.CipherSuiteName(conn.ConnectionState().CipherSuite)
}

const (
	aes256 = "TLS_AES_256_GCM_SHA384"
	chacha = "TLS_CHACHA20_POLY1305_SHA256"
	ecdhe  = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	dhe    = "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"
)

func TestOnlyListedCipherSuitesAreNegotiated(t *testing.T) {
	pem := real.PEM(t)
	for _, c := range []struct{ server, client, want string }{
		{aes256, "", aes256}, {chacha, "", chacha}, {aes256, aes256, aes256}, {dhe + " " + ecdhe, "", ecdhe}, {"", ecdhe, ecdhe},
		{aes256, ecdhe, ""}, {ecdhe, aes256, ""}, {chacha, aes256, ""},
	} {
		server, client := Files(pem.Server, ""), Files("", pem.Authority)
		server.CipherSuites, client.CipherSuites = strings.Fields(c.server), strings.Fields(c.client)
		if got := negotiate(t, server, client); got != c.want {
			t.Errorf("%+v: negotiated cipher suite = %q, want %q", c, got, c.want)
		}
	}
}

// issue returns a key and certificate in PEM, self-signed if issuer is empty.
func issue(t *testing.T, c x509.Certificate, issuer string) string {
	t.Helper()
	public, key, _ := ed25519.GenerateKey(nil)
	if c.NotAfter.IsZero() {
		c.NotAfter = time.Now().Add(time.Hour)
	}
	by := tls.Certificate{Leaf: &c, PrivateKey: key}
	if pairs, _ := (Store{PEM: issuer}).keyPairs(); len(pairs) > 0 {
		by = pairs[0]
	}
	der, err1 := x509.CreateCertificate(rand.Reader, &c, by.Leaf, public, by.PrivateKey)
	private, err2 := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})) + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestClientCertificatesForOtherPurposesAreRejected(t *testing.T) {
	files := real.PEM(t)
	ca := issue(t, x509.Certificate{Subject: pkix.Name{CommonName: "ca"}, IsCA: true, BasicConstraintsValid: true}, "")
	netscape := func(bits byte) []pkix.Extension {
		return []pkix.Extension{{Id: oidNetscapeCertType, Value: []byte{3, 2, 6, bits}}}
	}
	for name, c := range map[string]struct {
		template     x509.Certificate
		pinned, want bool
	}{
		"unrestricted":       {want: true},
		"signing":            {template: x509.Certificate{KeyUsage: x509.KeyUsageDigitalSignature}, want: true},
		"encryption":         {template: x509.Certificate{KeyUsage: x509.KeyUsageKeyEncipherment}},
		"pinned encryption":  {template: x509.Certificate{KeyUsage: x509.KeyUsageKeyEncipherment}, pinned: true, want: true},
		"client and server":  {template: x509.Certificate{ExtraExtensions: netscape(0xc0)}, want: true},
		"server":             {template: x509.Certificate{ExtraExtensions: netscape(0x40)}},
		"server only":        {template: x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}},
		"pinned server only": {template: x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, pinned: true, want: true},
		"expired":            {template: x509.Certificate{NotAfter: time.Now().Add(-time.Hour)}},
		"pinned expired":     {template: x509.Certificate{NotAfter: time.Now().Add(-time.Hour)}, pinned: true, want: true},
	} {
		c.template.Subject.CommonName = name
		server, client := Files(files.Server, ""), Files("", files.Authority)
		server.Trusted.PEM, client.Keys.PEM = ca, issue(t, c.template, ca)
		if c.pinned {
			server.Trusted.PEM += client.Keys.PEM
		}
		if got := negotiate(t, server, client) != ""; got != c.want {
			t.Errorf("%s: certificate accepted = %t, want %t", name, got, c.want)
		}
	}
}

func TestAnExpiredCAIsValidOnlyInTheTrustStore(t *testing.T) {
	named := func(name string, left time.Duration, issuer string) string {
		return issue(t, x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(left)}, issuer)
	}
	root := named("root", time.Hour, "")
	ca := named("ca", -time.Hour, root)
	keys := Store{PEM: named("localhost", time.Hour, ca) + ca}
	for trusted, want := range map[string]bool{ca: true, root: false} {
		s := Settings{Keys: keys, Trusted: Store{PEM: trusted}}
		if got := negotiate(t, s, s) != ""; got != want {
			t.Errorf("accepted is %v, want %v", got, want)
		}
	}
}

func TestExpiredTrustIsReportedUnlessRenewed(t *testing.T) {
	named := func(name string, left time.Duration) string {
		return issue(t, x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(left)}, "")
	}
	l, err := Settings{Trusted: Store{PEM: named("renewed", time.Hour) + named("renewed", -time.Hour) + named("old", -time.Hour)}}.Load()
	if err != nil || len(l.Warnings) != 1 || !strings.HasSuffix(l.Warnings[0], ": CN=old") {
		t.Errorf("loaded trust store = %+v, %v; want one warning, on CN=old", l, err)
	}
}

func TestListsThatCannotBeHonored(t *testing.T) {
	p, warnings, err := newPolicy([]string{"TLSv1.2", "TLSv1.1", "TLSv1"}, []string{dhe, ecdhe})
	if err != nil || p.min != tls.VersionTLS12 || p.max != tls.VersionTLS12 || len(warnings) != 2 {
		t.Errorf("policy = %+v, warnings = %q, error = %v; want only TLS 1.2, with 2 warnings", p, warnings, err)
	}
	for _, c := range [][3]string{
		{"TLSv1.1", "", "only retired versions"},
		{"TLS1.2", "", "unknown protocol"},
		{"", dhe, "ssl.cipher.suites: none of"},
		{"TLSv1.2", aes256, "ssl.cipher.suites: none of"},
		{"", "TLS_RSA_WITH_RC4_128_SHA", "ssl.cipher.suites: none of"},
	} {
		if _, _, err := newPolicy(strings.Fields(c[0]), strings.Fields(c[1])); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("protocols %q with the cipher suites %q: error = %v, want %q", c[0], c[1], err, c[2])
		}
	}
}

func FuzzPEMAndNames(f *testing.F) {
	text, err := os.ReadFile(real.PEM(f).Server)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Add([]byte("\x30\x0d\x31\x0b\x30\x09\x06\x03\x55\x04\x03\x0c\x02 ,"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = pemBlocks(data)
		if name := SubjectName(&x509.Certificate{RawSubject: data}); strings.Contains(name, "\x00") {
			t.Errorf("subject name = %q, want no NUL", name)
		}
	})
}
