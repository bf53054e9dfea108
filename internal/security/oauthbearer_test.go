package security

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sasl"
)

func TestKafka4sPropertiesOverrideTheOptionsOfAnOAuthLogin(t *testing.T) {
	// It shows the request in its error, and the secret's length in place of the secret.
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"error":"%s %d %s"}`, id, len(secret), r.FormValue("scope"))
	}))
	defer provider.Close()

	const options = ` clientId="old" clientSecret="zz" scope="read"`
	all := map[string]string{
		"sasl.oauthbearer.client.credentials.client.id": "new", "sasl.oauthbearer.client.credentials.client.secret": "zzzz",
		"sasl.oauthbearer.scope": "write",
	}
	for _, c := range []struct {
		options    string
		properties map[string]string
		want       string
	}{
		{options, nil, "old 2 read"},
		{"", all, "new 4 write"},
		{options, all, "new 4 write"},
		{options, map[string]string{"sasl.oauthbearer.scope": "write"}, "old 2 write"},
	} {
		properties := map[string]string{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": oauthName, tokenURLKey: provider.URL,
			"sasl.jaas.config": oauthModule + " required" + c.options + ";",
			loginHandlerKey:    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
		}
		maps.Copy(properties, c.properties)
		client := Client{Properties: FromMap(properties)}

		command, err := client.SASL()
		if err != nil {
			t.Fatal(err)
		}
		inlined, err := client.Inline()
		if err != nil {
			t.Fatal(err)
		}
		_, link, err := FromInline(inlined, nil)
		if err != nil {
			t.Fatal(err)
		}

		for user, m := range map[string]sasl.Mechanism{"command": command, "link": link} {
			if _, _, err := m.Authenticate(t.Context(), ""); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s with %q and %v: login error = %v, want %q", user, c.options, c.properties, err, c.want)
			}
		}
	}
}
