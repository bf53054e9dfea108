package security

import (
	"encoding/base64"
	"testing"
	"time"

	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func scramManager(t *testing.T) *Manager {
	m := NewManager(Options{})
	if err := m.Update(broker(t, "sasl.enabled.mechanisms=SCRAM-SHA-256")); err != nil {
		t.Fatal(err)
	}
	return m
}

// beginLogin sends the first message. The result sends the second.
func beginLogin(t *testing.T, m *Manager, auth scram.Auth) (finish func() *Session) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	s := m.Listener("S").Session()
	_, _, err := s.Handshake(1, "SCRAM-SHA-256", start)
	check(err)
	client, first, err := auth.AsSha256Mechanism().Authenticate(t.Context(), "host:9092")
	check(err)
	response, err := s.Authenticate(first, start)
	check(err)
	return func() *Session {
		_, final, err := client.Challenge(response.Token)
		check(err)
		_, err = s.Authenticate(final, start)
		check(err)
		return s
	}
}

func TestARevocationCoversExactlyTheEarlierPasswords(t *testing.T) {
	m := scramManager(t)
	begin := func(user, password string) func() *Session {
		store(t, m.Users, SCRAMs[0], user, password)
		return beginLogin(t, m, scram.Auth{User: user, Pass: password})
	}
	first := begin("alice", "1")()
	second := begin("alice", "2")()
	unfinished := begin("alice", "2")
	present := begin("alice", "3")()
	other := begin("bob", "1")
	store(t, m.Users, SCRAMs[0], "bob", "2")
	store(t, m.Users, SCRAMs[0], "alice", "3") // as after a change of her quotas
	if first.Revoked() {
		t.Error("a change alone revokes a session")
	}

	m.Users.Revoke("alice")
	later := begin("alice", "4")()
	store(t, m.Users, SCRAMs[0], "alice", "5")
	if !first.Revoked() || !second.Revoked() {
		t.Error("a session of an earlier password remains")
	}
	if s := unfinished(); !s.Failed() || s.Principal() != Anonymous {
		t.Error("a login that began before the revocation has completed")
	}
	for name, s := range map[string]*Session{"present": present, "later": later, "other": other()} {
		if !s.Authenticated() || s.Revoked() {
			t.Errorf("the %s session has ended", name)
		}
	}
}

func TestARevocationCoversTheDeletedTokensOfOwnerAndRequester(t *testing.T) {
	for user, want := range map[string]bool{"owner": true, "requester": true, "renewer": false} {
		m := scramManager(t)
		token := NewToken(znode.DelegationToken{
			ID: "id", Owner: "User:owner", Requester: "User:requester", Renewers: []string{"User:renewer"},
			ExpiryTimestamp: at(60).UnixMilli(), MaxTimestamp: at(60).UnixMilli(),
		}, "secret")
		m.Tokens.Set(token.ID, token)
		s := beginLogin(t, m, scram.Auth{User: token.ID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true})()
		m.Users.Revoke(user)
		if !s.Authenticated() || s.Revoked() {
			t.Errorf("%s: the session of a token that was kept has ended", user)
		}
		m.Tokens.Set(token.ID, nil)
		if s.Revoked() != want {
			t.Errorf("%s: revoked = %t, want %t", user, !want, want)
		}
	}
}

func TestATokenExpiresByTheClustersTime(t *testing.T) {
	for name, c := range map[string]struct {
		own, cluster time.Time
		accepted     bool
	}{
		"valid on a clock that is ahead": {at(9000), at(0), true},
		"expired on a clock in 1970":     {time.Unix(0, 0), at(61), false},
	} {
		m := scramManager(t)
		end := at(60).UnixMilli()
		token := NewToken(znode.DelegationToken{ID: "id", Owner: "User:owner", ExpiryTimestamp: end, MaxTimestamp: end}, "secret")
		m.Tokens.Set(token.ID, token)
		s := m.Listener("S").Session()
		if _, _, err := s.Handshake(1, "SCRAM-SHA-256", c.own); err != nil {
			t.Fatal(err)
		}

		_, err := s.AuthenticateAt([]byte("n,,n=id,r=nonce,tokenauth=true"), c.own, c.cluster)
		if got := err == nil && !s.Failed(); got != c.accepted {
			t.Errorf("%s: accepted = %v (%v), want %v", name, got, err, c.accepted)
		}
	}
}
