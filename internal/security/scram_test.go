package security

import (
	"crypto/pbkdf2"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// store keeps a user's password for one mechanism.
func store(t *testing.T, c *Credentials, m *SCRAM, user, password string) {
	t.Helper()
	salt := []byte("salt of " + user)
	salted, err := pbkdf2.Key(m.hash, password, salt, 4096, m.hash().Size())
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Set(user, map[string]string{m.Name: m.Credential(salt, salted, 4096).String()}); err != nil {
		t.Fatal(err)
	}
}

// talk has franz-go's client authenticate.
func talk(t *testing.T, x exchange, m sasl.Mechanism) (user string, err error) {
	t.Helper()
	session, token, err := m.Authenticate(t.Context(), "host:9092")
	if err != nil {
		t.Fatal(err)
	}
	for {
		response, id, err := x.next(token, start)
		if err != nil {
			return "", err
		}
		done, next, err := session.Challenge(response)
		if err != nil || done != (id != nil) {
			t.Fatalf("the client says %v, %v; the server %v", done, err, id)
		}
		if done {
			return strings.TrimPrefix(id.principal, userPrefix), nil
		}
		token = next
	}
}

func client(m *SCRAM, user, password string) sasl.Mechanism {
	a := scram.Auth{User: user, Pass: password}
	if m.Number == 1 {
		return a.AsSha256Mechanism()
	}
	return a.AsSha512Mechanism()
}

func TestSCRAM(t *testing.T) {
	for _, m := range SCRAMs {
		c := NewCredentials()
		start := func() exchange { return &scramExchange{m: m, credentials: c, tokens: new(Tokens)} }
		for _, user := range []string{"alice", "a=b,c", "CN=x y"} {
			store(t, c, m, user, "pass "+user)
			if got, err := talk(t, start(), client(m, user, "pass "+user)); err != nil || got != user {
				t.Errorf("%s: authenticated user = %q, %v; want %q", m.Name, got, err, user)
			}
			if _, err := talk(t, start(), client(m, user, "Pass "+user)); !errors.Is(err, errInvalidCredentials) {
				t.Errorf("%s: login of %s with a wrong password: error = %v, want errInvalidCredentials", m.Name, user, err)
			}
		}
		if _, err := talk(t, start(), client(m, "mallory", "x")); !errors.Is(err, errInvalidCredentials) {
			t.Errorf("%s: login of an unknown user: error = %v, want errInvalidCredentials", m.Name, err)
		}
		for _, other := range SCRAMs {
			if _, err := talk(t, &scramExchange{m: other, credentials: c, tokens: new(Tokens)}, client(other, "alice", "pass alice")); (err == nil) != (other == m) {
				t.Errorf("credential of %s used with %s: error = %v, want success only with its own mechanism", m.Name, other.Name, err)
			}
		}
		if err := c.Set("alice", nil); err != nil {
			t.Error(err)
		}
		if _, err := talk(t, start(), client(m, "alice", "pass alice")); !errors.Is(err, errInvalidCredentials) {
			t.Errorf("%s: login of a deleted user: error = %v, want errInvalidCredentials", m.Name, err)
		}
	}
}

// TestSCRAMWithTheKeysOfRFC7677 checks the server against the example of the
// document, which has fixed nonces.
func TestSCRAMWithTheKeysOfRFC7677(t *testing.T) {
	m := SCRAMs[0]
	salted, err := pbkdf2.Key(m.hash, "pencil", []byte("[m\x99h\x9d\x125\x8e\xec\xa0K\x14\x126\xfa\x81"), 4096, 32)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := parseCredential(m.Credential([]byte("[m\x99h\x9d\x125\x8e\xec\xa0K\x14\x126\xfa\x81"), salted, 4096).String())
	if err != nil {
		t.Fatal(err)
	}
	const nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	x := &scramExchange{m: m, id: userIdentity("user"), found: parsed, nonce: nonce,
		messages: "n=user,r=rOprNGfwEbeRWgbNEkqO,r=" + nonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,"}
	response, user, err := x.next([]byte("c=biws,r="+nonce+",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="), start)
	if err != nil || user != x.id || string(response) != "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" {
		t.Errorf("final server message = %s for user %v, error %v; want the RFC's signature for %v", response, user, err, x.id)
	}
}

func TestSCRAMRejectsWhatKafkaRejects(t *testing.T) {
	m, c := SCRAMs[0], NewCredentials()
	store(t, c, m, "alice", "x")
	for want, messages := range map[string][]string{
		"invalid SCRAM client first message": {
			"", "n,,", "n,,n=alice", "y,,n=alice,r=n", "p=tls-unique,,n=alice,r=n", "n,,n=,r=n", "n,,n=al=ice,r=n", "n,,n=alice,r=", "n,,n=alice,r=n,x", "n,,r=n,n=alice",
			"n,,n=alice,r=a b", "n,,n=alic\x00,r=n", "n,,n=alice,r=n\n",
		},
		"different from username":  {"n,a=bob,n=alice,r=n"},
		"unknown delegation token": {"n,,n=alice,r=n,tokenauth=true"},
		"SCRAM message exceeds":    {"n,,n=alice,r=" + strings.Repeat("n", maxSCRAMMessage)},
	} {
		for _, message := range messages {
			response, _, err := (&scramExchange{m: m, credentials: c, tokens: new(Tokens)}).next([]byte(message), start)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("response to the first message %q = %q, %v; want %q", message, response, err, want)
			}
		}
	}
	for _, message := range []string{"n,,n=alice,r=n", "n,a=alice,n=alice,r=n", "n,,m=may,n=alice,r=n", "n,,n=alice,r=n,ext=1,tokenauth=false"} {
		x := &scramExchange{m: m, credentials: c, tokens: new(Tokens)}
		response, _, err := x.next([]byte(message), start)
		if err != nil || !strings.HasPrefix(string(response), "r=n") {
			t.Errorf("response to the first message %q = %q, %v; want one that extends the client's nonce", message, response, err)
		}
		for _, final := range []string{"", "c=biws,r=n,p=AAAA", "c=biws,r=" + x.nonce, "c=biws,r=" + x.nonce + ",p=", "c=biws,r=" + x.nonce + ",p=!", "c=biws,r=" + x.nonce + ",p=AAAA"} {
			y := *x
			if response, user, err := y.next([]byte(final), start); err == nil {
				t.Errorf("response to the final message %q = %q for user %v, want an error", final, response, user)
			}
		}
	}
	if err := c.Set("low", map[string]string{m.Name: "salt=QQ==,stored_key=QQ==,server_key=QQ==,iterations=4095"}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := (&scramExchange{m: m, credentials: c, tokens: new(Tokens)}).next([]byte("n,,n=low,r=n"), start); err == nil || !strings.Contains(err.Error(), "fewer than 4096") {
		t.Errorf(`login with 4095 iterations: error = %v, want "fewer than 4096"`, err)
	}
	err := c.Set("low", map[string]string{m.Name: "salt=S3CRE,stored_key=QQ==,server_key=QQ==,iterations=4096", SCRAMs[1].Name: "S3CRE"})
	if err == nil || !strings.Contains(err.Error(), "not base64") || strings.Contains(err.Error(), "S3CRE") {
		t.Errorf(`setting malformed credentials: error = %v, want "not base64" without the secret`, err)
	}
	if _, _, err := (&scramExchange{m: m, credentials: c, tokens: new(Tokens)}).next([]byte("n,,n=low,r=n"), start); !errors.Is(err, errInvalidCredentials) {
		t.Errorf("login with a malformed credential: error = %v, want errInvalidCredentials", err)
	}
}

func FuzzSCRAM(f *testing.F) {
	f.Add("n,,n=alice,r=n", "c=biws,r=n,p=AAAA")
	c := NewCredentials()
	if err := c.Set("alice", map[string]string{"SCRAM-SHA-256": "salt=QQ==,stored_key=QQ==,server_key=QQ==,iterations=4096"}); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, first, final string) {
		x := &scramExchange{m: SCRAMs[0], credentials: c, tokens: new(Tokens)}
		if _, _, err := x.next([]byte(first), start); err != nil {
			return
		}
		if _, user, err := x.next([]byte(final), start); err == nil {
			t.Errorf("%v is authenticated by %q, %q", user, first, final)
		}
	})
}
