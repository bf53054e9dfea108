package ui

import (
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/clientconn"
	"barnabas/internal/config"
	"barnabas/internal/ui/signon"
	"barnabas/test/support/openid"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// signOnCluster is a broker with the topics apples and bananas, which the groups a and b may read.
type signOnCluster struct {
	provider *openid.Provider
	// The listener at tokens takes the provider's tokens and passwords, and the other only passwords.
	tokens, passwords string
}

func startSignOnCluster(t *testing.T, options ...barnabastest.Option) signOnCluster {
	address := func() string { return "127.0.0.1:" + real.FreePort(t) }
	plain := address()
	c := signOnCluster{provider: openid.Start(t), tokens: address(), passwords: address()}

	const module = "org.apache.kafka.common.security."
	for name, value := range map[string]string{
		"listeners":                      "PLAINTEXT://" + plain + ",TOKENS://" + c.tokens + ",PASSWORDS://" + c.passwords,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,TOKENS:SASL_PLAINTEXT,PASSWORDS:SASL_PLAINTEXT",
		"authorizer.class.name":          "kafka.security.authorizer.AclAuthorizer",
		"super.users":                    "User:ANONYMOUS;User:admin",

		"sasl.enabled.mechanisms":                        "PLAIN",
		"listener.name.passwords.plain.sasl.jaas.config": module + `plain.PlainLoginModule required user_admin="secret";`,
		"listener.name.tokens.plain.sasl.jaas.config":    module + `plain.PlainLoginModule required user_admin="secret";`,

		"listener.name.tokens.sasl.enabled.mechanisms":                        "PLAIN,OAUTHBEARER",
		"listener.name.tokens.oauthbearer.sasl.jaas.config":                   module + "oauthbearer.OAuthBearerLoginModule required;",
		"listener.name.tokens.oauthbearer.sasl.server.callback.handler.class": config.OAuthValidatorClass,

		"sasl.oauthbearer.jwks.endpoint.url": c.provider.URL + "/keys",
		"sasl.oauthbearer.expected.issuer":   c.provider.URL,
		"sasl.oauthbearer.expected.audience": openid.ClientID,
		"sasl.oauthbearer.groups.claim.name": "groups",
	} {
		options = append(options, barnabastest.WithProperty(name, value))
	}
	barnabastest.Start(t, options...)

	k, err := kgo.NewClient(kgo.SeedBrokers(plain))
	must(t, err)
	defer k.Close()
	admin := kadm.NewClient(k)
	for group, topic := range map[string]string{"a": "apples", "b": "bananas"} {
		_, err := admin.CreateTopic(t.Context(), 1, 1, nil, topic)
		must(t, err)
		grant := kadm.NewACLs().Allow("Group:" + group).Topics(topic).Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
		created, err := admin.CreateACLs(t.Context(), grant)
		must(t, err)
		must(t, created[0].Err)
	}
	return c
}

// serve starts a UI whose own principal may do everything, so that whatever leaks from it would show.
func (c signOnCluster) serve(t *testing.T, bootstrap string, changes map[string]string) *Server {
	properties := clientconn.WithLogin(c.provider.Properties(), "PLAIN", "admin", "secret")
	properties["security.protocol"] = "SASL_PLAINTEXT"
	maps.Copy(properties, changes)
	return serve(t, Options{Bootstrap: bootstrap, Properties: properties, Login: true})
}

func signOnStep(t *testing.T, s *Server, step string, in map[string]string) (status int, body string) {
	request, err := json.Marshal(in)
	must(t, err)
	response, body := call(t, s, "api/sign-on/"+step, string(request))
	return response.StatusCode, body
}

func (c signOnCluster) trySignOn(t *testing.T, s *Server, user string) (status int, body string) {
	var start signon.Start
	_, body = signOnStep(t, s, "begin", map[string]string{"redirectUri": s.URL()})
	must(t, json.Unmarshal([]byte(body), &start))
	return signOnStep(t, s, "finish", map[string]string{"attempt": start.Attempt, "query": c.provider.SignIn(start.LoginURL, user)})
}

func (c signOnCluster) signOn(t *testing.T, s *Server, user string) signon.Tokens {
	t.Helper()
	status, body := c.trySignOn(t, s, user)
	return tokensIn(t, status, body)
}

func tokensIn(t *testing.T, status int, body string) (tokens signon.Tokens) {
	t.Helper()
	if status != http.StatusOK {
		t.Fatalf("response = %d %s, want tokens", status, body)
	}
	must(t, json.Unmarshal([]byte(body), &tokens))
	return tokens
}

func checkGet(t *testing.T, s *Server, path, token string, wantStatus int, want string) string {
	t.Helper()
	response, body := call(t, s, path, "", "Authorization: Bearer "+token)
	if response.StatusCode != wantStatus || !strings.Contains(body, want) {
		t.Errorf("%s: response = %s %s, want status %d and %q", path, response.Status, body, wantStatus, want)
	}
	return body
}

func TestSingleSignOn(t *testing.T) {
	c := startSignOnCluster(t)
	first, second := c.serve(t, c.tokens, nil), c.serve(t, c.tokens, nil)
	member := func(groups ...string) openid.Behavior {
		return openid.Behavior{Groups: map[string][]string{"alice": groups}}
	}

	t.Run("any UI serves a session, and a renewal brings the present groups", func(t *testing.T) {
		c.provider.Set(member("a"))
		tokens := c.signOn(t, first, "alice")
		var requests sync.WaitGroup
		for range 4 {
			requests.Go(func() {
				checkGet(t, second, "api/session", tokens.Session, http.StatusOK, `"noRights":false`)
			})
		}
		requests.Wait()
		if n := len(second.signOn.sessions.mu.all); n != 1 {
			t.Errorf("sessions for one token = %d, want 1", n)
		}
		checkGet(t, second, "api/topic?name=apples", tokens.Session, http.StatusOK, "apples")
		checkGet(t, second, "api/topic?name=bananas", tokens.Session, http.StatusForbidden, "one of your groups")

		c.provider.Set(member("b"))
		status, body := signOnStep(t, second, "renew", map[string]string{"renewal": tokens.Renewal})
		renewed := tokensIn(t, status, body)
		checkGet(t, first, "api/topic?name=bananas", renewed.Session, http.StatusOK, "bananas")
		checkGet(t, first, "api/topic?name=apples", renewed.Session, http.StatusForbidden, "")

		signOnStep(t, first, "end", map[string]string{"renewal": renewed.Renewal})
		if status, body := signOnStep(t, second, "renew", map[string]string{"renewal": renewed.Renewal}); status != http.StatusUnauthorized {
			t.Errorf("a renewal after the logout = %d %s, want 401", status, body)
		}
	})

	t.Run("a person without rights sees their groups, and gets none by their name", func(t *testing.T) {
		c.provider.Set(openid.Behavior{Groups: map[string][]string{"admin": {"/a"}}})
		tokens := c.signOn(t, first, "admin")
		checkGet(t, first, "api/session", tokens.Session, http.StatusOK, `"lists":["groups: /a"],"noRights":true`)
		checkGet(t, first, "api/acls", tokens.Session, http.StatusForbidden, "")
	})

	t.Run("only a session token of the same secret is accepted", func(t *testing.T) {
		c.provider.Set(member("a"))
		tokens := c.signOn(t, first, "alice")
		for _, token := range append(c.provider.Secrets(), tokens.Renewal, tokens.Session[1:], "") {
			checkGet(t, first, "api/topics", token, http.StatusUnauthorized, `"signOn":true`)
		}

		changed := c.serve(t, c.tokens, map[string]string{"oidc.client.secret": "another-long-secret"})
		checkGet(t, changed, "api/topics", tokens.Session, http.StatusUnauthorized, "session has ended")
		if status, body := signOnStep(t, changed, "renew", map[string]string{"renewal": tokens.Renewal}); status != http.StatusUnauthorized {
			t.Errorf("a renewal with a changed secret = %d %s, want 401", status, body)
		}
		if response, _ := call(t, first, "api/sign-on/renew", "{}", "Origin: http://other.example"); response.StatusCode != http.StatusForbidden {
			t.Errorf("a renewal from another origin = %s, want 403", response.Status)
		}
	})

	t.Run("a rejection by the brokers says what to correct", func(t *testing.T) {
		omitted := jwt.MapClaims{"_claim_names": map[string]string{"groups": "s"}, "_claim_sources": map[string]any{"s": struct{}{}}}
		otherProvider := signOnCluster{provider: openid.Start(t)}
		for _, failure := range []struct {
			cluster   signOnCluster
			bootstrap string
			claims    jwt.MapClaims
			want      string
		}{
			{c, c.passwords, nil, "Add OAUTHBEARER"},
			{c, c.tokens, omitted, "too many"},
			{c, c.tokens, jwt.MapClaims{"groups": []int{1}}, "claim groups is not a list of names"},
			{otherProvider, c.tokens, nil, "audience must include barnabas, sasl.oauthbearer.expected.issuer must be " + otherProvider.provider.URL},
		} {
			c.provider.Set(openid.Behavior{Claims: failure.claims})
			status, body := failure.cluster.trySignOn(t, failure.cluster.serve(t, failure.bootstrap, nil), "alice")
			if status != http.StatusUnauthorized || !strings.Contains(body, failure.want) {
				t.Errorf("response = %d %s, want 401 and %q", status, body, failure.want)
			}
		}
	})

	t.Run("a broker that rejects a valid session does not end it", func(t *testing.T) {
		c.provider.Set(member("a"))
		tokens := c.signOn(t, first, "alice")
		withOtherKeys := startSignOnCluster(t)
		checkGet(t, c.serve(t, withOtherKeys.tokens, nil), "api/topics", tokens.Session, http.StatusBadGateway, "jwks.endpoint.url")
		checkGet(t, first, "api/topics", tokens.Session, http.StatusOK, "apples")
	})

	t.Run("a provider that hangs delays no start, session or password", func(t *testing.T) {
		c.provider.Set(member("a"))
		tokens := c.signOn(t, first, "alice")
		hanging, release := make(chan struct{}), make(chan struct{})
		c.provider.Set(openid.Behavior{Intercept: func(w http.ResponseWriter, _ *http.Request) bool {
			hanging <- struct{}{}
			<-release
			w.WriteHeader(http.StatusGatewayTimeout)
			return true
		}})

		restarted := c.serve(t, c.tokens, nil)
		var renewal sync.WaitGroup
		renewal.Go(func() {
			if status, body := signOnStep(t, restarted, "renew", map[string]string{"renewal": tokens.Renewal}); status != http.StatusServiceUnavailable {
				t.Errorf("a renewal during the outage = %d %s, want 503", status, body)
			}
		})
		<-hanging
		checkGet(t, restarted, "api/topics", tokens.Session, http.StatusOK, "apples")
		if response, body := call(t, restarted, "api/login", `{"user":"admin","password":"secret"}`); response.StatusCode != http.StatusOK {
			t.Errorf("a login with a password = %s %s, want 200", response.Status, body)
		}
		close(release)
		renewal.Wait()

		c.provider.Set(member("a"))
		status, body := signOnStep(t, restarted, "renew", map[string]string{"renewal": tokens.Renewal})
		tokensIn(t, status, body)
	})

	t.Run("a session ends with its token", func(t *testing.T) {
		c.provider.Set(openid.Behavior{Claims: jwt.MapClaims{"iat": time.Now().Unix(), "exp": time.Now().Unix() + 1}})
		tokens := c.signOn(t, first, "alice")
		real.Until(t, time.Minute, "the session token is rejected", func() bool {
			response, _ := call(t, first, "api/topics", "", "Authorization: Bearer "+tokens.Session)
			return response.StatusCode == http.StatusUnauthorized
		})
	})

	t.Run("with the mechanism OAUTHBEARER there are no passwords", func(t *testing.T) {
		c.provider.Set(member("a"))
		s := c.serve(t, c.tokens, map[string]string{"sasl.mechanism": "OAUTHBEARER"})
		checkGet(t, s, "api/topics", "", http.StatusUnauthorized, `"login":false`)
		checkGet(t, s, "api/topics", c.signOn(t, s, "alice").Session, http.StatusOK, "apples")
		if response, body := call(t, s, "api/login", `{"user":"admin","password":"secret"}`); response.StatusCode == http.StatusOK {
			t.Errorf("a login with a password = %s %s, want it rejected", response.Status, body)
		}
	})
}

func TestNobodySignsInWithAPrincipalThatNamesTheClient(t *testing.T) {
	const other = "listener.name.passwords."
	c := startSignOnCluster(t, barnabastest.WithProperty(subjectClaimKey, "azp"),
		barnabastest.WithProperty(other+subjectClaimKey, "sub"),
		barnabastest.WithProperty(other+"sasl.enabled.mechanisms", "PLAIN,OAUTHBEARER"),
		barnabastest.WithProperty(other+"oauthbearer.sasl.jaas.config", "OAuthBearerLoginModule required;"),
		barnabastest.WithProperty(other+"oauthbearer.sasl.server.callback.handler.class", config.OAuthValidatorClass))
	s := c.serve(t, c.tokens, nil)

	// Without the claim, the brokers reject the token, and tell a client no reason.
	if status, body := c.trySignOn(t, s, "alice"); status != http.StatusUnauthorized || !strings.Contains(body, subjectClaimKey) {
		t.Errorf("a login without the claim = %d %s, want 401 and %q", status, body, subjectClaimKey)
	}

	c.provider.Set(openid.Behavior{Claims: jwt.MapClaims{"azp": openid.ClientID}})
	const reason = "everybody who signs in User:barnabas"
	if status, body := c.trySignOn(t, s, "alice"); status != http.StatusUnauthorized || !strings.Contains(body, reason) {
		t.Errorf("a login with the claim = %d %s, want 401 and %q", status, body, reason)
	}

	// A session may have begun before the brokers took that claim.
	earlier := c.signOn(t, c.serve(t, c.passwords, nil), "alice")
	checkGet(t, s, "api/topics", earlier.Session, http.StatusUnauthorized, reason)
}

func TestCheckConfigWarnsOfAPrincipalThatNamesTheClient(t *testing.T) {
	const passwords = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	const provider = "oidc.issuer=https://idp.invalid\noidc.client.id=ui\noidc.client.secret=0123456789abcdef"
	broker := "listeners=PLAINTEXT://localhost:1,UI://localhost:2,APPS://localhost:3 sasl.enabled.mechanisms=PLAIN ui.login=true " +
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,UI:SASL_PLAINTEXT,APPS:SASL_PLAINTEXT " +
		"ui.command.config=" + writeFile(t, passwords+provider) + " "

	for properties, want := range map[string]bool{
		"":                             false,
		subjectClaimKey + "=oid":       false,
		subjectClaimKey + "=azp":       true,
		subjectClaimKey + "=client_id": true,
		subjectClaimKey + "=appid":     true,
		subjectClaimKey + "=cid":       true,

		"listener.name.ui.oauthbearer." + subjectClaimKey + "=azp":                    true,
		"listener.name.apps." + subjectClaimKey + "=azp":                              false,
		"listener.name.apps." + subjectClaimKey + "=azp ui.bootstrap.servers=other:1": true,
		"listener.name.ui." + subjectClaimKey + "=sub " + subjectClaimKey + "=azp":    false,
		subjectClaimKey + "=azp ui.command.config=" + writeFile(t, passwords):         false,

		"listener.name.apps." + subjectClaimKey + "=azp ui.bootstrap.servers=other:2,localhost:2": false,
		"listener.name.apps." + subjectClaimKey + "=azp ui.bootstrap.servers=other:3,localhost:3": true,
	} {
		warning, err := CheckBroker(brokerConfig(t, broker+properties))
		if err != nil || strings.Contains(warning, subjectClaimKey) != want {
			t.Errorf("CheckBroker with %q = %q, %v; want no error, and a warning = %t", properties, warning, err, want)
		}
	}
}

func TestWithoutAProviderNoResponseMentionsOne(t *testing.T) {
	s := serve(t, Options{Bootstrap: "127.0.0.1:1", Properties: scramProperties, Login: true})
	const challenge = `{"hint":"","login":true,"message":"The session has ended. Sign in again.","token":false}` + "\n"
	if _, body := call(t, s, "api/session", ""); body != challenge {
		t.Errorf("challenge = %s, want %s", body, challenge)
	}
	if response, _ := call(t, s, "api/sign-on/begin", "{}"); response.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("the start of single sign-on = %s, want 405", response.Status)
	}
}

func TestSingleSignOnNeedsLoginAndASecret(t *testing.T) {
	const provider = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\noidc.issuer=https://idp.invalid\noidc.client.id=ui\n"
	const broker = "listeners=PLAINTEXT://localhost:1,SASL_PLAINTEXT://localhost:2 sasl.enabled.mechanisms=PLAIN ui.command.config="
	complete := writeFile(t, provider+"oidc.client.secret=0123456789abcdef")
	for properties, want := range map[string]string{
		complete + " ui.login=true":                            "",
		complete + " ui.token.file=" + writeFile(t, testToken): "needs --login or ui.login=true",
		writeFile(t, provider) + " ui.login=true":              "oidc.client.secret must have at least 16",
	} {
		got, err := CheckBroker(brokerConfig(t, broker+properties))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("CheckBroker with %s = %q, want %q", properties, got, want)
		}
	}
}

func TestARegistryGetsOnlyTheIDTokenAndOnlyEncrypted(t *testing.T) {
	own := clientconn.WithLogin(map[string]string{"security.protocol": "SASL_SSL"}, "PLAIN", "ui", "lent")
	own["basic.auth.user.info"] = "ui:lent"
	own["bearer.auth.token"] = "lent"
	for url, want := range map[string]string{
		"https://ui:lent@a.example":          "token",
		"http://localhost:8081":              "token",
		"https://a.example,http://b.example": "",
		"":                                   "", // the cluster's own, whose address is not yet known
	} {
		props := Options{Properties: own, SchemaRegistry: url}.asBearer("token").Properties
		if got := props["bearer.auth.token"]; got != want {
			t.Errorf("the token for %q = %q, want %q", url, got, want)
		}
		for name, value := range props {
			if strings.Contains(value, "lent") {
				t.Errorf("the person's property %s = %q, want none of the UI's credentials in it", name, value)
			}
		}
	}
}
