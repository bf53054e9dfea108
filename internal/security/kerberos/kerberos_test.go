package kerberos

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func options(krb5conf string) Options {
	return Options{Property: func(name string) string { return map[string]string{"java.security.krb5.conf": krb5conf}[name] }}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("error %v, want %q", err, text)
	}
}

func TestConfigWithIncludes(t *testing.T) {
	dir, main := t.TempDir(), filepath.Join(t.TempDir(), "krb5.conf")
	for path, text := range map[string]string{
		main:                "includedir " + dir + "\n[libdefaults]\n dns_canonicalize_hostname = fallback\n default_realm = B\n[realms]\n B = {\n kdc = b.test\n }\n",
		dir + "/a.conf":     "[libdefaults]\ndefault_realm = A\nclockskew = 7\n[realms]\nA = {\nkdc = a.test\n}\n[domain_realm]\n.b.test = B\n",
		dir + "/0.conf.bak": "[libdefaults]\ndefault_realm = C\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := must(options(main).loadConfig())
	if c.LibDefaults.DefaultRealm != "A" || len(c.Realms) != 2 || c.LibDefaults.Clockskew != 7*time.Second || c.ResolveRealm("x.b.test") != "B" {
		t.Errorf("Kerberos config = %+v, want default realm A, 2 realms, a clock skew of 7s and .b.test in realm B", c)
	}
}

func write(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestConfigWithNestedBlocksAndLooseBraces(t *testing.T) {
	c := must(options(write(t, `[libdefaults]
 A = {
  default_realm = WRONG
 }
 default_realm = A
[realms]
 A =
 {
  auth_to_local_names = {
   kdc = somebody
  }
  auth_to_local = RULE:[1:$1](^.{3}$)s/x//
  kdc = a.test # the first
  kdc = [::1]:99
 }
 B = { kdc = b.test:1 }
 C = {
  auth_to_local_names = { x = y }
  kdc = c.test
 }
[capaths]
 A = {
  B = .
  D = B
  D = C
 }
`)).loadConfig())
	kdcs := map[string][]string{}
	for _, r := range c.Realms {
		kdcs[r.Realm] = r.KDC
	}
	got := fmt.Sprint(c.LibDefaults.DefaultRealm, kdcs, c.path("A", "A"), c.path("A", "B"), c.path("A", "D"), c.path("B", "A"))
	if want := "Amap[A:[a.test:88 [::1]:99] B:[b.test:1] C:[c.test:88]] [] [B] [B C D] [A]"; got != want {
		t.Errorf("default realm, KDCs and paths = %s, want %s", got, want)
	}
}

func TestWeakEncryptionTypesNeedPermission(t *testing.T) {
	for text, want := range map[string]string{
		"": "[18 17 20 19]", "permitted_enctypes = aes256-cts, rc4-hmac": "[18]", "permitted_enctypes = aes -aes128-cts": "[18 20 19]",
		"allow_weak_crypto = true": "[18 17 20 19 23 16]", "allow_weak_crypto = true\npermitted_enctypes = 18 arcfour-hmac": "[18 23]",
	} {
		if got := fmt.Sprint(must(options(write(t, "[libdefaults]\n"+text)).loadConfig()).permitted); got != want {
			t.Errorf("%q permits %s, want %s", text, got, want)
		}
	}
}

//race:off has one goroutine
func TestAFullReplayCacheAdmitsNoReplay(t *testing.T) {
	var c ReplayCache
	start := time.Unix(1e9, 0)
	add := func(i int) bool {
		return c.add(binary.AppendVarint(nil, int64(i)), start.Add(time.Duration(i)), start)
	}
	const n = 2*generationSize + 100
	for i := range n {
		if !add(i) {
			t.Fatalf("authenticator %d was rejected", i)
		}
	}
	for i := 0; i < n; i += 97 {
		if add(i) {
			t.Fatalf("authenticator %d was accepted twice", i)
		}
	}
	if size := len(c.current.seen) + len(c.previous.seen); size > 2*generationSize {
		t.Errorf("entries of the replay cache = %d, want at most %d", size, 2*generationSize)
	}
}

func FuzzTokens(f *testing.F) {
	c := securityContext{}
	c.key.KeyType, c.key.KeyValue = 17, make([]byte, 16)
	f.Add(must(c.wrap(noSecurityLayer)))
	f.Add(must(contextToken(requestID, []byte{0x6e, 0})))
	c.acceptor, c.key.KeyValue[0] = true, 1
	f.Fuzz(func(t *testing.T, token []byte) {
		_, _ = parseRequestToken(token)
		if c.verifyLayers(token) == nil {
			t.Error("accepted a token without the key")
		}
	})
}
