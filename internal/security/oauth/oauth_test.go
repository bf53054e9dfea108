package oauth

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
)

func endpoint(t *testing.T, text string) Endpoint {
	u, err := ParseURL(text)
	if err != nil {
		t.Fatal(err)
	}
	return Endpoint{URL: u, Timeout: time.Minute, Backoff: time.Second, MaxBackoff: time.Minute}
}

func TestKeysRotateAndOutliveTheProvider(t *testing.T) {
	p := real.StartOAuthProvider(t)
	keys, err := NewKeys(endpoint(t, p.URL+"/keys"), 10*time.Minute, slog.New(slog.DiscardHandler))
	if err != nil || p.Requests.Load() != 0 {
		t.Fatalf("NewKeys: error = %v after %d requests, want no error and no request", err, p.Requests.Load())
	}
	v, start := &Validator{Keys: keys, Audience: []string{"kafka"}, SubjectClaim: "sub"}, time.Now()
	check := func(what, token string, minute time.Duration, valid bool, requests int64) {
		keys.now = func() time.Time { return start.Add(minute * time.Minute) }
		var clients sync.WaitGroup
		clients.Go(func() { keys.Refresh(t.Context()) })
		for range 8 {
			clients.Go(func() {
				if _, err := v.Validate(token, start.Add(minute*time.Minute)); (err == nil) != valid {
					t.Errorf("%s: token validation error = %v, want valid: %t", what, err, valid)
				}
			})
		}
		if clients.Wait(); p.Requests.Load() != requests {
			t.Errorf("%s: %d requests, want %d", what, p.Requests.Load(), requests)
		}
	}
	keys.Refresh(t.Context())
	check("first key", p.Token(jwt.SigningMethodRS256, nil), 0, true, 1)
	p.RotateKey()
	old := p.Token(jwt.SigningMethodRS256, nil)
	check("unknown key right after the background's fetch", old, 0, true, 2)

	p.RotateKey()
	fresh := p.Token(jwt.SigningMethodRS256, nil)
	check("unknown key within the backoff", fresh, 0, false, 2)
	check("unknown key after the backoff", fresh, 3, true, 3)
	check("withdrawn key", old, 3, false, 3)
	check("refresh", fresh, 15, true, 4)

	p.Close()
	check("provider down", fresh, 30, true, 4)
	v.Audience = nil
	check("unexpected audience", fresh, 30, false, 4)
}

func TestOnlyStrongSignatureKeysAreUsed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	for _, c := range []struct {
		bits, want int
		fields     string
	}{
		{2048, 1, ""}, {2048, 1, `,"use":"sig","key_ops":["verify"]`},
		{1024, 0, ""}, {2048, 0, `,"use":"enc"`}, {2048, 0, `,"use":"tls"`}, {2048, 0, `,"key_ops":["encrypt"]`},
	} {
		modulus := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0xff}, c.bits/8)) // as some providers wrongly do
		if err := os.WriteFile(path, fmt.Appendf(nil, `{"keys":[{"kty":"RSA","n":%q,"e":"AQAB"%s}]}`, modulus, c.fields), 0o600); err != nil {
			t.Fatal(err)
		}
		k := Keys{endpoint: endpoint(t, "file:"+path), log: slog.New(slog.DiscardHandler)}
		if keys, err := k.fetch(t.Context()); err != nil || len(keys) != c.want {
			t.Errorf("%+v: usable keys = %d, %v; want %d", c, len(keys), err, c.want)
		}
	}
}

func TestMalformedClaimsAreRejected(t *testing.T) {
	p := real.StartOAuthProvider(t)
	keys, err := NewKeys(endpoint(t, p.URL+"/keys"), time.Hour, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	v := &Validator{Keys: keys, Audience: []string{"kafka"}, SubjectClaim: "sub"}
	for _, claims := range []jwt.MapClaims{nil, {"nbf": 1e19}, {"nbf": -1e19}, {"iat": "1"}, {"iat": 4e9}, {"iat": -5}, {"exp": 1e16}, {"jti": 7}} {
		if _, err := v.Validate(p.Token(jwt.SigningMethodRS256, claims), time.Now()); (err == nil) != (claims == nil) {
			t.Errorf("token with the claims %v: error = %v, want valid: %t", claims, err, claims == nil)
		}
	}
}

func TestJavaProxyProperties(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "proxied") }))
	defer proxy.Close()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "direct") }))
	defer origin.Close()
	via := endpoint(t, proxy.URL).URL
	for options, want := range map[string]string{
		"-Dhttp.nonProxyHosts=": "proxied", "": "direct", "-Dhttp.nonProxyHosts=*.test": "direct",
	} {
		e := endpoint(t, origin.URL)
		var err error
		if e.Proxy, err = JavaProxy(config.ParseJVMOptions("-Dhttp.proxyHost="+via.Hostname(), "-Dhttp.proxyPort="+via.Port(), options).Lookup); err != nil {
			t.Fatal(err)
		}
		if got, err := e.read(t.Context(), nil, "", ""); string(got) != want {
			t.Errorf("response with the options %q = %q, %v; want %q", options, got, err, want)
		}
	}
	if _, err := JavaProxy(config.ParseJVMOptions("-Dhttps.proxyHost=p -Dhttps.proxyPort=x").Lookup); err == nil || !strings.Contains(err.Error(), "expected a port number") {
		t.Errorf(`malformed proxy port: error = %v, want "expected a port number"`, err)
	}
}
