package ui

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/schema"
	"barnabas/internal/weblogin"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

var scramProperties = map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256"}

func TestLoginNeedsPasswordsAndEncryption(t *testing.T) {
	const sasl = "ui.login=true listeners=PLAINTEXT://localhost:1,SASL_PLAINTEXT://localhost:2 sasl.enabled.mechanisms=PLAIN "
	plain := sasl + "ui.command.config=" + writeFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n")
	for properties, want := range map[string]string{
		plain:                                  "",
		plain + " ui.allowed.hosts=ui.example": "",
		plain + " ui.listen=:0 ui.tls.cert.file=" + real.PEM(t).Server: "",
		plain + " ui.listen=:0":                             "unencrypted",
		plain + " ui.token.file=" + writeFile(t, testToken): "sasl.jaas.config",
		"ui.login=true":                                     "logging in needs",
		sasl + "ui.command.config=" + writeFile(t, "security.protocol=SASL_PLAINTEXT"): "logging in needs",
	} {
		got, err := CheckBroker(brokerConfig(t, properties))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("CheckBroker with %s = %q, want %q", properties, got, want)
		}
	}
}

func TestAPersonGetsNoneOfTheUIsCredentials(t *testing.T) {
	own := clientconn.WithLogin(scramProperties, "SCRAM-SHA-256", "ui", "lent")
	own["basic.auth.user.info"] = "ui:lent"
	own["schema.registry.bearer.auth.token"] = "lent"
	own["ssl.keystore.location"] = "lent.pem"
	own["ssl.truststore.location"] = "ca.pem"
	for url, login := range map[string]string{
		"https://ui:lent@a.example,https://ui:lent@b.example": `alice:p"\`,
		"http://ui:lent@a.example":                            "",
	} {
		o := Options{Properties: own, SchemaRegistry: url}.asUser("alice", `p"\`)
		for name, value := range o.Properties {
			if strings.Contains(value, "lent") && name != "ssl.keystore.location" { // brokers go by the SASL user
				t.Errorf("the user's property %s = %q, want none of the UI's credentials in it", name, value)
			}
		}
		if o.Properties["basic.auth.user.info"] != login || o.Properties["schema.registry.ssl.truststore.location"] != "ca.pem" {
			t.Errorf("%s: the user's properties = %v, want the registry login %q and the trust store ca.pem", url, o.Properties, login)
		}
		if want := strings.ReplaceAll(url, "ui:lent@", ""); o.Properties[schema.URLProperty] != want || o.SchemaRegistry != "" {
			t.Errorf("%s: the user's options = %+v, want the registry URL %s, in the properties only", url, o, want)
		}
	}
}

func TestASessionEndsWithItsLifetimeOrItsPassword(t *testing.T) {
	plain := "127.0.0.1:" + real.FreePort(t)
	sasl := "127.0.0.1:" + real.FreePort(t)
	barnabastest.Start(t,
		barnabastest.WithProperty("listeners", "PLAINTEXT://"+plain+",SASL_PLAINTEXT://"+sasl),
		barnabastest.WithProperty("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
		barnabastest.WithProperty("listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config",
			"org.apache.kafka.common.security.scram.ScramLoginModule required;"))
	k, err := kgo.NewClient(kgo.SeedBrokers(plain))
	must(t, err)
	defer k.Close()
	admin := kadm.NewClient(k)
	_, err = admin.AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
	must(t, err)
	s := serve(t, Options{Bootstrap: sasl, Properties: scramProperties, Login: true})

	const right = `{"user":"alice","password":"secret"}`
	var opened struct{ Token string }
	real.Until(t, time.Minute, "alice logs in", func() bool {
		_, body := call(t, s, "api/login", right)
		must(t, json.Unmarshal([]byte(body), &opened))
		return opened.Token != ""
	})
	header := "Authorization: Bearer " + opened.Token
	for _, c := range []struct {
		path, body, header string
		status             int
	}{
		{"api/topics", "", header, http.StatusOK},
		{"api/topics", "", "Accept: */*", http.StatusUnauthorized},
		{"api/topics", "", "Authorization: Bearer ", http.StatusUnauthorized},
		{"api/create-topic", `{"name":"t"}`, header, http.StatusForbidden}, // the UI is read-only
		{"api/login", right, "Origin: http://other.example", http.StatusForbidden},
		{"api/login", right, "Content-Type: text/plain", http.StatusUnsupportedMediaType},
		{"api/login", `{"user":"nobody","password":"secret"}`, "Accept: */*", http.StatusUnauthorized},
	} {
		if response, body := call(t, s, c.path, c.body, c.header); response.StatusCode != c.status {
			t.Errorf("%+v: response = %s %s, want status %d", c, response.Status, body, c.status)
		}
	}

	// The next request finds that the session's lifetime is over. Its client must not outlive it.
	expiring, err := s.openSession(t.Context(), "alice", "secret")
	must(t, err)
	get[listing[topicRow]](t, s, "topics", "Authorization: Bearer "+expiring)
	expired := s.sessions.find("Bearer " + expiring)
	s.sessions.mu.Lock()
	expired.ends = time.Now()
	s.sessions.mu.Unlock()
	real.Until(t, time.Minute, "the expired session is rejected, and its client is closed", func() bool {
		response, body := call(t, s, "api/topics", "", "Authorization: Bearer "+expiring)
		isClosed := expired.kafka.Use(func(*kgo.Client) error { return nil }) != nil
		return response.StatusCode == http.StatusUnauthorized && strings.Contains(body, "session has ended") && isClosed
	})
	get[listing[topicRow]](t, s, "topics", header) // the user's other session goes on

	writer, err := s.openSession(t.Context(), "alice", "secret")
	must(t, err)
	_, err = admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil)
	must(t, err)
	session := s.sessions.find("Bearer " + opened.Token)
	real.Until(t, time.Minute, "the broker rejects the password", func() bool {
		return errors.Is(session.login.Verify(t.Context(), 0), weblogin.ErrRejected)
	})

	// A POST relies on no earlier check. This one is malformed, so only the check can give 401.
	if response, body := call(t, s, "api/check-schema", "[", "Authorization: Bearer "+writer); response.StatusCode != http.StatusUnauthorized {
		t.Errorf("a POST with the old password: %s %s", response.Status, body)
	}

	real.Until(t, time.Minute, "the session ends, although its connection is open", func() bool {
		response, _ := call(t, s, "api/topics", "", header)
		return response.StatusCode == http.StatusUnauthorized
	})
	if s.sessions.find("Bearer "+opened.Token) != nil {
		t.Error("the session remains after its password was rejected, want it removed")
	}
}

func TestSessionsAreBoundedInNumberAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table sessions
		defer table.close()
		open := func(user string) string { return "Bearer " + table.add(&session{identity: &identity{}, user: user}) }
		idle := open("idle")
		first := open("busy")
		var busy string
		for range maxSessions {
			busy = open("busy")
		}
		if table.find(idle) == nil || table.find(first) != nil {
			t.Fatal("a user's logins must displace that user's own sessions")
		}
		for elapsed := time.Duration(0); elapsed < sessionLifetime; elapsed += sessionIdleTimeout / 2 {
			if table.find(busy) == nil {
				t.Fatalf("a session in use ended after %v", elapsed)
			}
			if elapsed == sessionIdleTimeout*3/2 && table.find(idle) != nil {
				t.Fatal("an idle session remains")
			}
			<-time.After(sessionIdleTimeout / 2)
			synctest.Wait()
		}
		if table.find(busy) != nil {
			t.Fatal("a session outlives its lifetime")
		}
		for i := range maxSessions + 1 {
			open(strconv.Itoa(i))
		}
		if n := len(table.mu.all); n != maxSessions {
			t.Fatalf("sessions = %d, want %d", n, maxSessions)
		}
	})
}

func TestADenialNamesTheUserAndTheRemedy(t *testing.T) {
	for _, c := range []struct {
		err     error
		message string
	}{
		{operation.WithMessage(kerr.TopicAuthorizationFailed, "The UI's principal lacks Read on this topic."), "User:alice lacks Read"},
		{&command.Error{Code: wire.ClusterAuthorizationFailed, Message: "this needs Describe"}, "this needs Describe"},
	} {
		p := new(Server).explainToUser(&session{user: "alice"}, c.err)
		if p.status != http.StatusForbidden || !strings.Contains(p.Message, c.message) || !strings.Contains(p.Hint, "User:alice") {
			t.Errorf("%v is explained as %+v", c.err, *p)
		}
	}
}
