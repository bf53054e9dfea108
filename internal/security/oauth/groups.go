package oauth

import (
	"fmt"
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// GroupsError means that an otherwise valid token does not tell its owner's groups. It quotes
// nothing from the token, so the client may read it.
type GroupsError string

func (e GroupsError) Error() string { return string(e) }

// NameClaims hold a name for people to read, in order of preference. Many providers let a person
// change them.
var NameClaims = []string{"preferred_username", "email"}

// DisplayName returns the first of the NameClaims that a token has, or "".
func DisplayName(claims map[string]any) string {
	for _, claim := range NameClaims {
		if name, _ := claims[claim].(string); name != "" {
			return name
		}
	}
	return ""
}

// groupsIn returns the names in a claim, which is a list or one name. An absent claim means no
// groups. A list that is omitted or unreadable is an error, because an ACL may deny one of its groups.
func groupsIn(claims jwt.MapClaims, claim string) ([]string, error) {
	if isOmitted(claims, claim) {
		return nil, GroupsError(fmt.Sprintf("the provider left the claim %s out of the token, as Entra ID does if a user has too many groups; "+
			"have it send only the groups that are assigned to the application", claim))
	}

	unreadable := GroupsError(fmt.Sprintf("the token's claim %s is not a list of names; "+
		"correct sasl.oauthbearer.groups.claim.name or the provider's mapping", claim))
	value, ok := lookUp(claims, claim)
	if !ok {
		return nil, unreadable
	}
	items, isList := value.([]any)
	if !isList && value != nil {
		items = []any{value}
	}

	var groups []string
	for _, item := range items {
		name, isName := item.(string)
		if !isName {
			return nil, unreadable
		}
		if name != "" {
			groups = append(groups, name)
		}
	}
	return groups, nil
}

// isOmitted reports whether a token says that a claim exists but is to be fetched elsewhere: as a
// distributed claim of OpenID Connect, or by Entra ID's hasgroups.
func isOmitted(claims jwt.MapClaims, claim string) bool {
	distributed, _ := claims["_claim_names"].(map[string]any)
	outermost, _, _ := strings.Cut(claim, ".")
	if distributed[claim] != nil || distributed[outermost] != nil {
		return true
	}

	hasGroups := claims["hasgroups"]
	return claim == "groups" && hasGroups != nil && hasGroups != false
}

// lookUp returns the value of a claim, or else of a path such as realm_access.roles. The exact name
// comes first, because Auth0's names are URLs, with dots. The value is nil if it is absent, and ok is
// false if the path leads through something that is no object.
func lookUp(claims jwt.MapClaims, claim string) (value any, ok bool) {
	if value, found := claims[claim]; found {
		return value, true
	}

	value = map[string]any(claims)
	for name := range strings.SplitSeq(claim, ".") {
		object, isObject := value.(map[string]any)
		if !isObject {
			return nil, value == nil
		}
		value = object[name]
	}
	return value, true
}
