package oauth

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

func TestGroupsAreReadFromAClaimOrTheLoginFails(t *testing.T) {
	const unreadable, omitted = "not a list of names", "too many groups"
	for _, c := range []struct {
		claim, token string
		want         []string
		fails        string
	}{
		{claim: "groups", token: `{"groups":["a","/b/c",""]}`, want: []string{"a", "/b/c"}},
		{claim: "groups", token: `{"groups":"a, b"}`, want: []string{"a, b"}},
		{claim: "groups", token: `{"groups":[]}`},
		{claim: "groups", token: `{"groups":null}`},
		{claim: "groups", token: `{"Groups":["a"],"hasgroups":false}`},
		{claim: "realm_access.roles", token: `{"realm_access":{"roles":["a"]}}`, want: []string{"a"}},
		{claim: "a.b.c", token: `{"a":{}}`},
		{claim: "https://corp.test/groups", token: `{"https://corp.test/groups":["a"],"https://corp":{"test/groups":["b"]}}`, want: []string{"a"}},
		{claim: "roles", token: `{"roles":["a"],"hasgroups":true,"_claim_names":{"groups":"src1"}}`, want: []string{"a"}},

		{claim: "groups", token: `{"groups":["a",7]}`, fails: unreadable},
		{claim: "groups", token: `{"groups":["a",null]}`, fails: unreadable},
		{claim: "groups", token: `{"groups":{"a":true}}`, fails: unreadable},
		{claim: "a.b", token: `{"a":[{"b":"x"}]}`, fails: unreadable},
		{claim: "groups", token: `{"_claim_names":{"groups":"src1"}}`, fails: omitted},
		{claim: "a.b", token: `{"_claim_names":{"a":"src1"}}`, fails: omitted},
		{claim: "groups", token: `{"hasgroups":true}`, fails: omitted},
		{claim: "groups", token: `{"hasgroups":"true","groups":["a"]}`, fails: omitted},
	} {
		var claims jwt.MapClaims
		if err := json.Unmarshal([]byte(c.token), &claims); err != nil {
			t.Fatal(err)
		}
		got, err := groupsIn(claims, c.claim)
		if !slices.Equal(got, c.want) || (err != nil) != (c.fails != "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s in %s = %q, %v; want %q and the error %q", c.claim, c.token, got, err, c.want, c.fails)
		}
	}
}
