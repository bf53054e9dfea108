package security

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
)

const withGroups = groupsClaimKey + "=groups"

func validating(provider string, more ...string) []string {
	return append([]string{
		"listener.name.s.oauthbearer." + serverHandlerKey + "=" + config.OAuthValidatorClass,
		jwksURLKey + "=" + provider + "/keys", issuerKey + "=" + provider, audienceKey + "=kafka",
	}, more...)
}

func TestGroupsNeedValidatedTokensAndSayWhereTheyHaveNoEffect(t *testing.T) {
	const provider = "https://127.0.0.1:1" // Check does not connect
	for _, c := range []struct {
		properties []string
		err, warns string
	}{
		{properties: validating(provider, withGroups)},
		{properties: validating(provider, subjectClaimKey+"=email", "super.users=Group:ops")},
		{properties: []string{withGroups}, err: "has no handler"},
		{properties: []string{withGroups, unsignedTokens}, err: "needs signed tokens"},
		{properties: validating(provider, withGroups, issuerKey+"="), err: "needs both"},
		{properties: validating(provider, withGroups, audienceKey+"="), err: "needs both"},
		{properties: validating(provider, withGroups, subjectClaimKey+"=email"), warns: "a super user's included"},
		{properties: validating(provider, withGroups, subjectClaimKey+"=preferred_username"), warns: "a super user's included"},
		{properties: validating(provider, withGroups, "super.users=Group:ops"), warns: "are no super users"},
		{properties: []string{withGroups, "sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.jaas.config=" + scramModule + " required;",
			"listener.name.s.scram-sha-512.sasl.jaas.config=" + scramModule + " required;"}, warns: "has no effect"},
	} {
		warnings, err := Check(oauthBroker(t, c.properties...))
		if (err != nil) != (c.err != "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%v: error = %v, want %q", c.properties, err, c.err)
		}
		if (len(warnings) > 0) != (c.warns != "") || !strings.Contains(fmt.Sprint(warnings), c.warns) {
			t.Errorf("%v: warnings = %v, want %q", c.properties, warnings, c.warns)
		}
	}
}

func TestGroupsBelongToOneLoginAndNeedTheProperty(t *testing.T) {
	provider := real.StartOAuthProvider(t)
	logIn := func(s *Session, claims jwt.MapClaims) Response {
		t.Helper()
		if code, _, err := s.Handshake(1, oauthName, time.Now()); code != wire.None || err != nil {
			t.Fatalf("handshake = %v, %v; want NONE", code, err)
		}
		response, err := s.Authenticate([]byte("n,,\x01auth=Bearer "+provider.Token(jwt.SigningMethodRS256, claims)+"\x01\x01"), time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return response
	}
	listener := func(reads bool, properties ...string) *Listener {
		t.Helper()
		m := NewManager(Options{Logger: slog.New(slog.DiscardHandler)})
		if err := m.Update(oauthBroker(t, validating(provider.URL, properties...)...)); err != nil || m.ReadsGroups() != reads {
			t.Fatalf("with %v: error = %v and ReadsGroups = %t, want none and %t", properties, err, m.ReadsGroups(), reads)
		}
		return m.Listener("S")
	}
	member := jwt.MapClaims{"groups": []string{"pay", "ops"}, "email": "a@corp.test"}
	tooMany := jwt.MapClaims{"hasgroups": true}

	on := listener(true, withGroups)
	s := on.Session()
	logIn(s, member)
	if u := s.User(); u.Principal != "User:alice" || u.Name != "a@corp.test" || !slices.Equal(u.Groups.Names(), []string{"ops", "pay"}) {
		t.Errorf("user = %+v in %q, want User:alice with her email in ops and pay", u, u.Groups.Names())
	}
	logIn(s, nil)
	if u := s.User(); u != (User{Principal: "User:alice"}) || !s.Authenticated() {
		t.Errorf("user after a login without groups = %+v, want only the principal", u)
	}
	if r := logIn(on.Session(), tooMany); r.Code != wire.SASLAuthenticationFailed || !strings.Contains(r.Message, "too many groups") {
		t.Errorf("login with omitted groups = %+v, want a failure that names the cause", r)
	}

	off := listener(false)
	for _, claims := range []jwt.MapClaims{member, tooMany} {
		s := off.Session()
		logIn(s, claims)
		if u := s.User(); u != (User{Principal: "User:alice"}) {
			t.Errorf("without the property, user of %v = %+v, want only the principal", claims, u)
		}
	}

	listener(false, withGroups, "listeners=PLAINTEXT://localhost:1,S://localhost:2,T://localhost:3",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_PLAINTEXT,T:SASL_PLAINTEXT", "listener.name.t."+groupsClaimKey+"=",
		"listener.name.t.oauthbearer."+serverHandlerKey+"="+config.OAuthValidatorClass,
		"listener.name.t.oauthbearer.sasl.jaas.config="+oauthModule+" required;")
}
