package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/real"
)

// Stores from keytool, and names as Java spells them, are tested in test/security.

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
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestListsThatCannotBeHonored(t *testing.T) {
	p, warnings, err := newPolicy([]string{"TLSv1.2", "TLSv1.1", "TLSv1"}, []string{dhe, ecdhe})
	if err != nil || p.min != tls.VersionTLS12 || p.max != tls.VersionTLS12 || len(warnings) != 2 {
		t.Errorf("%+v, %q, %v", p, warnings, err)
	}
	for _, c := range [][2]string{{"TLSv1.1", ""}, {"TLS1.2", ""}, {"", dhe}, {"TLSv1.2", aes256}, {"", "TLS_RSA_WITH_RC4_128_SHA"}} {
		if _, _, err := newPolicy(strings.Fields(c[0]), strings.Fields(c[1])); err == nil {
			t.Errorf("%q was accepted", c)
		}
	}
}

func TestEncryptedPEMFromOpenSSL(t *testing.T) {
	path := real.PEM(t).Server
	chain := real.Run(t, time.Minute, exec.Command("openssl", "x509", "-in", path))
	for _, scheme := range [][2]string{{"-v2", "aes256"}, {"-v2", "des3"}, {"-v1", "PBE-SHA1-3DES"}} {
		text := real.Run(t, time.Minute, exec.Command("openssl", "pkcs8", "-topk8", "-in", path, "-passout", "pass:right", scheme[0], scheme[1])) + chain
		for _, pem := range []string{text, strings.ReplaceAll(text, "\n", " "), strings.ReplaceAll(text, "\n", "")} {
			for password, want := range map[string]error{"right": nil, "wrong": ErrKeyPassword, "": ErrKeyPassword} {
				if _, err := (Store{PEM: pem, KeyPassword: password}).keyPairs(); !errors.Is(err, want) {
					t.Errorf("%s with %q: %v", scheme, password, err)
				}
			}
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
			t.Errorf("name %q", name)
		}
	})
}
