package registries

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"barnabas/internal/clientconn"
	"barnabas/internal/schema"
)

func tokenLogin(t *testing.T, protocol, token string) (props map[string]string, file string) {
	file = filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
		t.Fatal(err)
	}
	const java = "org.apache.kafka.common.security.oauthbearer."
	return map[string]string{
		"security.protocol":                   protocol,
		"sasl.mechanism":                      "OAUTHBEARER",
		"sasl.jaas.config":                    java + "OAuthBearerLoginModule required;",
		"sasl.login.callback.handler.class":   java + "OAuthBearerLoginCallbackHandler",
		"sasl.oauthbearer.token.endpoint.url": "file:" + file,
	}, file
}

func TestATokenGoesWhereverAPasswordWould(t *testing.T) {
	const secure, plain, local = "https://registry.test", "http://registry.test", "http://127.0.0.1:8081"
	for _, c := range []struct {
		protocol string
		urls     []string
		want     bool
	}{
		{"SASL_SSL", []string{secure}, true},
		{"sasl_ssl", []string{secure, local}, true},
		{"SASL_SSL", []string{plain}, false},
		{"SASL_SSL", []string{secure, plain}, false},
		{"SASL_PLAINTEXT", []string{plain}, true},
		{"SSL", []string{secure}, false},
		{"PLAINTEXT", []string{local}, false},
	} {
		token, _ := tokenLogin(t, c.protocol, "secret")
		password := clientconn.WithLogin(token, "PLAIN", "user", "secret")
		AddLogin(token, c.urls)
		AddLogin(password, c.urls)

		sentToken, sentPassword := token[sendsToken] != "", password["basic.auth.user.info"] != ""
		if sentToken != c.want || sentPassword != c.want {
			t.Errorf("%s to %v: token sent = %t, password sent = %t; want both %t", c.protocol, c.urls, sentToken, sentPassword, c.want)
		}
	}
}

func TestARegistryGetsTheCurrentTokenOfALoginThatWasPassedOn(t *testing.T) {
	// Its only subject is the header that it has received.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "[%q]", r.Header.Get("Authorization"))
	}))
	defer server.Close()

	connect := func(props map[string]string) *schema.Registry {
		registry, err := New(props)
		if err != nil {
			t.Fatal(err)
		}
		return registry
	}
	expect := func(what string, registry *schema.Registry, want string) {
		t.Helper()
		got, err := registry.Client().Subjects(t.Context())
		if err != nil || got[0] != want {
			t.Errorf("Authorization %s = %q, %v; want %q", what, got, err, want)
		}
	}

	props, file := tokenLogin(t, "SASL_SSL", "first")
	props[schema.URLProperty] = server.URL
	named, err := Find(t.Context(), nil, props)
	if err != nil {
		t.Fatal(err)
	}
	expect("at a registry that the properties name", connect(named), "")

	own := maps.Clone(props)
	own["schema.registry.bearer.auth.token"] = "own"
	AddLogin(own, []string{server.URL})
	expect("with a token for the registry", connect(own), "Bearer own")

	AddLogin(props, []string{server.URL})
	registry := connect(props)
	expect("at first", registry, "Bearer first")
	if err := os.WriteFile(file, []byte("second"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("after a renewal", registry, "Bearer second")
}
