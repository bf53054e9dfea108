//go:build interop

package security

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/test/support/real"

	"software.sslmate.com/src/go-pkcs12"
)

// Every secret in these tests starts with secretMark, so that leaks can be found.
const (
	secretMark    = "secret-of-"
	storePassword = secretMark + "store"
	keyPassword   = secretMark + "key"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// javaStores is a directory of stores made by keytool:
//
//	ca.p12, ca.pem        the CA
//	all.p12               the keys of the CA, the server and the client
//	server.jks            CN=localhost without alternative names; it has a key password
//	client.p12            CN=Cert,OU=Apps, and the CA as a trusted entry
//	legacy.p12            the client's key alone, encrypted as by Java 8
//	trust.jks, trust.p12  the CA as a trusted entry
type javaStores string

func (s javaStores) path(name string) string { return filepath.Join(string(s), name) }

// keytoolOutput caches the files for all tests, since each keytool run is a JVM.
var keytoolOutput struct {
	sync.Mutex
	files fstest.MapFS
}

func keytoolStores(t *testing.T) javaStores {
	t.Helper()
	real.Jars(t, "3.9.1") // implies a JDK
	keytoolOutput.Lock()
	defer keytoolOutput.Unlock()
	s := javaStores(t.TempDir())
	if keytoolOutput.files != nil {
		must(0, os.CopyFS(string(s), keytoolOutput.files))
		return s
	}
	keytool := func(args string) {
		cmd := exec.Command("keytool", strings.Fields(args+" -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -noprompt -storepass "+storePassword)...)
		cmd.Dir = string(s)
		real.Run(t, 2*time.Minute, cmd)
	}
	keytool("-genkeypair -keystore all.p12 -alias ca -keyalg EC -dname CN=ca -ext bc:c")
	must(0, os.WriteFile(s.path("ca.p12"), must(os.ReadFile(s.path("all.p12"))), 0o600))
	_, ca := s.authority()
	must(0, os.WriteFile(s.path("ca.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw}), 0o600))
	keytool("-genkeypair -keystore all.p12 -alias server -keyalg RSA -dname CN=localhost -signer ca")
	keytool("-genkeypair -keystore all.p12 -alias client -keyalg EC -dname CN=Cert,OU=Apps -signer ca")
	const export, trust = "-importkeystore -srckeystore all.p12 -srcstorepass " + storePassword, "-importcert -alias ca -file ca.pem -keystore "
	keytool(export + " -srcalias server -destkeystore server.jks -deststoretype JKS -destkeypass " + keyPassword)
	keytool(export + " -srcalias client -destkeystore client.p12")
	keytool(export + " -srcalias client -destkeystore legacy.p12 -J-Dkeystore.pkcs12.legacy")
	keytool(trust + "client.p12")
	keytool(trust + "trust.p12")
	keytool(trust + "trust.jks -storetype JKS")
	keytoolOutput.files = fstest.MapFS{}
	for _, f := range must(os.ReadDir(string(s))) {
		keytoolOutput.files[f.Name()] = &fstest.MapFile{Data: must(os.ReadFile(s.path(f.Name())))}
	}
	return s
}

func (s javaStores) authority() (any, *x509.Certificate) {
	key, cert, err := pkcs12.Decode(must(os.ReadFile(s.path("ca.p12"))), storePassword)
	return key, must(cert, err)
}

// issue returns a client certificate with exactly this subject.
func (s javaStores) issue(subject pkix.RDNSequence) tls.Certificate {
	caKey, ca := s.authority()
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{RawSubject: must(asn1.Marshal(subject)), NotBefore: ca.NotBefore, NotAfter: ca.NotAfter}
	return tls.Certificate{PrivateKey: key, Certificate: [][]byte{must(x509.CreateCertificate(rand.Reader, template, ca, key.Public(), caKey))}}
}

func (s javaStores) brokerProperties() []string {
	return []string{"ssl.keystore.location=" + s.path("server.jks"), "ssl.keystore.password=" + storePassword, "ssl.key.password=" + keyPassword,
		"ssl.truststore.location=" + s.path("trust.jks"), "ssl.truststore.password=" + storePassword}
}

// clientProperties name PKCS12 files under the default type, JKS.
func (s javaStores) clientProperties() []string {
	return []string{"ssl.keystore.location=" + s.path("client.p12"), "ssl.keystore.password=" + storePassword,
		"ssl.truststore.location=" + s.path("trust.p12"), "ssl.truststore.password=" + storePassword}
}

func TestStoresFromKeytool(t *testing.T) {
	s := keytoolStores(t)
	store := func(name string) keystore.Store {
		return keystore.Store{Location: s.path(name), Password: storePassword, KeyPassword: keyPassword}
	}
	leaves := map[string]*x509.Certificate{}
	for name, want := range map[string]int{"server.jks": 1, "client.p12": 1, "legacy.p12": 1, "all.p12": 3} {
		l, err := keystore.Settings{Keys: store(name)}.Load()
		if err != nil || len(l.KeyPairs) != want || want == 1 && len(l.KeyPairs[0].Certificate) != 2 {
			t.Fatalf("loading %s: error = %v, want none and %d key pairs, a single one with a chain of 2", name, err, want)
		}
		leaves[name] = l.KeyPairs[0].Leaf
	}
	for _, c := range []struct {
		trust      keystore.Store
		peer, host string
		want       bool
	}{
		{store("trust.jks"), "server.jks", "localhost", true},
		{store("trust.jks"), "server.jks", "elsewhere", false},
		{keystore.Store{Location: s.path("trust.jks")}, "server.jks", "localhost", true},
		{store("trust.p12"), "server.jks", "localhost", true},
		{store("client.p12"), "server.jks", "localhost", true},
		// A key entry makes its own certificate trusted, but not its issuer.
		{store("server.jks"), "server.jks", "localhost", true},
		{store("server.jks"), "client.p12", "cert", false},
		{store("legacy.p12"), "client.p12", "cert", true},
		{store("legacy.p12"), "server.jks", "localhost", false},
	} {
		config := keystore.ForHost(must(keystore.Settings{Trusted: c.trust}.Client()), c.host)
		if err := config.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaves[c.peer]}}); (err == nil) != c.want {
			t.Errorf("%v: verification error = %v, want trusted: %t", c, err, c.want)
		}
	}
	for _, c := range []struct{ want, property string }{
		{"server.jks: " + keystore.ErrPassword.Error(), "ssl.keystore.password=" + secretMark},
		{"trust.jks: " + keystore.ErrPassword.Error(), "ssl.truststore.password=" + secretMark},
		{keystore.ErrKeyPassword.Error(), "ssl.key.password=" + secretMark},
		{"no private key", "ssl.keystore.location=" + s.path("trust.p12")},
	} {
		file := writeLines(t, append(s.brokerProperties(), "listeners=SSL://localhost:0", "security.inter.broker.protocol=SSL",
			"log.dirs="+t.TempDir(), "keeper.dir="+t.TempDir(), "keeper.listen=", c.property)...)
		_, said, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), "start", file))
		if err == nil || !strings.Contains(said, c.want) || strings.Contains(said, secretMark) {
			t.Errorf("start with %s = %v, %q; want a failure that says %q and hides the secret", c.property, err, said, c.want)
		}
	}
	if _, err := keystore.Files(s.path("client.p12"), "").Load(); !errors.Is(err, keystore.ErrPassword) {
		t.Errorf("PKCS12 without its password: %v", err)
	}
	for _, name := range []string{"trust.jks", "trust.p12"} {
		for size := must(os.Stat(s.path(name))).Size() - 1; size >= 0; size -= 37 {
			must(0, os.Truncate(s.path(name), size))
			if _, err := (keystore.Settings{Trusted: store(name)}).Load(); !errors.Is(err, keystore.ErrFormat) {
				t.Errorf("%s truncated to %d bytes: %v", name, size, err)
			}
		}
	}
}
