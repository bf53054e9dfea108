//go:build interop

package keystore

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestPKCS12StoresThatJavaOpens(t *testing.T) {
	w := workshop{t, t.TempDir()}
	w.certificate("ca", "/CN=ca", "", authority)
	w.certificate("other", "/CN=other", "", authority, "-set_serial", "-5")
	w.certificate("leaf", "/CN=localhost", "ca", "")
	export := func(name, password, options string) string {
		w.run("openssl pkcs12 -export -inkey leaf.key -in leaf.pem -out " + name + " -passout pass:" + password + " " + options)
		return w.read(name)
	}
	sections := func(store string) (list []typed) {
		var pfx struct {
			Version  int
			AuthSafe typed
		}
		var content []byte
		_, err1 := asn1.Unmarshal([]byte(store), &pfx)
		_, err2 := asn1.Unmarshal(pfx.AuthSafe.Value.Bytes, &content)
		_, err3 := asn1.Unmarshal(content, &list)
		if err := errors.Join(err1, err2, err3); err != nil {
			t.Fatal(err)
		}
		return list
	}
	plain := export("plain", "secret", "")
	export("no-mac", "secret", "-nomac")
	export("no-mac-encrypted", "secret", "-nomac -certpbe aes-256-cbc")
	export("negative-serial", "secret", "-certfile other.pem")
	export("legacy", "secret", "-certpbe PBE-SHA1-3DES -keypbe PBE-SHA1-3DES -macalg sha1")
	export("sha384", "secret", "-macalg sha384")
	export("sha224", "secret", "-macalg sha224")
	w.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:brainpoolP256r1 -nodes -subj /CN=brainpool -keyout brainpool.key -out brainpool.pem")
	export("unusual-ca", "secret", "-certfile brainpool.pem")
	w.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout ed.key -out ed.pem")
	w.run("openssl pkcs12 -export -inkey ed.key -in ed.pem -out ed25519 -passout pass:secret -keypbe PBE-SHA1-3DES")
	export("unencrypted", "secret", "-certpbe NONE -keypbe NONE")
	w.run("keytool -J-XX:TieredStopAtLevel=1 -genkeypair -keystore keytool -storepass secret -keyalg EC -dname CN=localhost")
	export("empty-password", "", "")
	if _, err := (Store{Location: w.path("empty-password")}).keyPairs(); err != nil {
		t.Error(err)
	}
	own := sections(plain)
	w.write("key-password", string(sealPKCS12("secret", own[0].Raw, sections(export("foreign", "key-secret", ""))[1].Raw)))
	w.write("ber", string(indefinite(sealPKCS12("secret", indefinite(own[0].Raw), indefinite(own[1].Raw)))))
	for _, name := range []string{"plain", "keytool", "no-mac", "no-mac-encrypted", "negative-serial", "legacy", "unencrypted", "key-password", "ber",
		"sha384", "sha224", "unusual-ca", "ed25519"} {
		s := Store{Location: w.path(name), Password: "secret", KeyPassword: "key-secret"}
		if pairs, err := s.keyPairs(); err != nil || len(pairs) != 1 || pairs[0].Leaf.Subject.CommonName != "localhost" {
			t.Errorf("%s: key pairs = %d, %v; want 1, for localhost", name, len(pairs), err)
		}
		s.Password, s.KeyPassword = "wrong", ""
		if _, err := s.keyPairs(); !errors.Is(err, ErrPassword) && !errors.Is(err, ErrKeyPassword) {
			t.Errorf("%s with a wrong password: %v", name, err)
		}
	}

	if got := w.trusted("key-password"); got != "localhost" { // as in Java, without the key's password
		t.Errorf(`trusted certificates = %q, want "localhost"`, got)
	}

	// One import stores the issuer directly after the key entry, where a chain would have it.
	for _, ca := range []string{"ca", "other", "brainpool"} {
		w.run("keytool -J-XX:TieredStopAtLevel=1 -importcert -noprompt -keystore cas -storepass secret -alias " + ca + " -file " + ca + ".pem")
	}
	w.run("keytool -J-XX:TieredStopAtLevel=1 -importkeystore -srckeystore cas -srcstorepass secret -destkeystore plain -deststorepass secret")
	if got := w.trusted("plain"); got != "localhost ca other unparsable" {
		t.Errorf(`trusted certificates = %q, want "localhost ca other unparsable"`, got)
	}
}

func TestAJKSPasswordOutsideLatin1NeedsAConversion(t *testing.T) {
	w := workshop{t, t.TempDir()}
	t.Setenv("LC_ALL", "C.UTF-8")
	w.run("keytool -J-XX:TieredStopAtLevel=1 -genkeypair -storetype JKS -keystore store -storepass s€cret -keypass s€cret -keyalg EC -dname CN=localhost")
	if _, err := (Store{Location: w.path("store"), Password: "s€cret"}).keyPairs(); err == nil || !strings.Contains(err.Error(), "keytool -importkeystore") {
		t.Errorf("reading the JKS store: error = %v, want the advice to run keytool -importkeystore", err)
	}
}

func TestTheIssuerInAKeyEntryIsNotTrusted(t *testing.T) {
	w := workshop{t, t.TempDir()}
	w.certificate("ca", "/CN=ca", "", authority)
	w.certificate("other", "/CN=other", "", authority)
	w.certificate("leaf", "/CN=localhost", "ca", "", "-sha1")
	w.run("openssl pkcs12 -export -inkey leaf.key -in leaf.pem -certfile ca.pem -out store -passout pass:secret")
	w.run("keytool -J-XX:TieredStopAtLevel=1 -importcert -noprompt -keystore store -storepass secret -alias other -file other.pem")
	if got := w.trusted("store"); got != "localhost other" {
		t.Errorf(`trusted certificates = %q, want "localhost other"`, got)
	}
}

// trusted returns the common names of what a store trusts.
func (w workshop) trusted(store string) string {
	ders, err := decode(Store{Location: w.path(store), Password: "secret"}, format.trusted)
	if err != nil {
		w.Fatal(err)
	}
	var names []string
	for _, der := range ders {
		if c, err := x509.ParseCertificate(der); err == nil {
			names = append(names, c.Subject.CommonName)
		} else {
			names = append(names, "unparsable")
		}
	}
	return strings.Join(names, " ")
}

func TestCertificatesWithAMissingLineOrWithoutArmor(t *testing.T) {
	w := workshop{t, t.TempDir()}
	w.certificate("ca", "/CN=ca", "", authority)
	w.certificate("leaf", "/CN=localhost", "ca", "")
	broken := strings.Join(slices.Delete(strings.Split(w.read("ca.pem"), "\n"), 3, 4), "\n")
	if _, err := (Store{PEM: w.read("leaf.key", "leaf.pem") + broken}).keyPairs(); err == nil || !strings.Contains(err.Error(), "certificate 2 is corrupt") {
		t.Errorf("key store: %v", err)
	}
	if _, _, warnings, err := (Store{PEM: w.read("leaf.pem") + broken}).pool(); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "certificate 2") {
		t.Errorf("trust store: %q, %v", warnings, err)
	}
	w.run("openssl x509 -in ca.pem -outform DER -out ca.der")
	if negotiate(t, Settings{Keys: Store{PEM: w.read("leaf.key", "leaf.pem")}}, Files("", w.path("ca.der"))) == "" {
		t.Error("a DER certificate does not work as a trust store")
	}
}

func TestPEMFilesAsEditorsSaveThem(t *testing.T) {
	w := workshop{t, t.TempDir()}
	w.certificate("ca", "/CN=ca", "", authority)
	w.certificate("leaf", "/CN=localhost", "ca", "")
	chain := w.read("leaf.pem", "ca.pem")
	for name, text := range map[string]string{
		"BOM": "\ufeff" + chain, "root first": w.read("ca.pem", "leaf.pem"), "indented": strings.ReplaceAll(chain, "\n", "\n  "),
		"joined": strings.ReplaceAll(chain, "-\n-", "--"),
	} {
		w.write("chain", text)
		if p, err := LoadPEM(w.path("chain"), w.path("leaf.key")); err != nil || len(p.Certificate) != 2 || p.Leaf.Subject.CommonName != "localhost" {
			t.Errorf("%s: certificates = %d, %v; want a chain of 2 for localhost", name, len(p.Certificate), err)
		}
	}
}
