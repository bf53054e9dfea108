package signon

import (
	"fmt"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// Person is who has signed in.
type Person struct {
	IDToken string // a credential for the brokers
	Subject string
	// Name is only for display. Its owner may be able to change it, and it is not the principal's.
	Name string
}

func (p Person) claims() jwt.MapClaims {
	claims := jwt.MapClaims{}
	_, _, _ = jwt.NewParser().ParseUnverified(p.IDToken, claims) // it was verified before it was sealed
	return claims
}

// Rejection says what to correct if a broker has rejected the person's ID token with err. Brokers tell
// a client a reason only if the token is otherwise valid. Without one, it names what they compare.
func (c *Client) Rejection(p Person, err error) *Error {
	if _, reason, given := strings.Cut(err.Error(), "Authentication failed: "); given {
		reason, _, _ = strings.Cut(reason, ": SASL_")
		return &Error{Message: "The brokers rejected your ID token: " + c.quote(reason, p.IDToken), Hint: "Correct that, and sign in again."}
	}
	return &Error{
		Message: "The provider signed you in, but the brokers rejected your ID token.",
		Hint: fmt.Sprintf("On the brokers, sasl.oauthbearer.expected.audience must include %s, sasl.oauthbearer.expected.issuer must be %s, "+
			"sasl.oauthbearer.jwks.endpoint.url must lead to that provider's keys, and sasl.oauthbearer.sub.claim.name "+
			"must name a claim that ID tokens have, such as sub. Their log has the reason.", c.id, c.issuer),
	}
}

// IsOwnPrincipal reports whether a principal is named after this client, and so is the same for all people.
func (c *Client) IsOwnPrincipal(principal string) bool { return principal == "User:"+c.id }

// Lists returns the claims that may hold the person's groups, each as "groups: a, b". Only the
// brokers know which of them counts.
func (p Person) Lists() []string {
	claims := p.claims()
	delete(claims, "aud")
	delete(claims, "amr")

	lists := appendLists([]string{}, "", claims)
	slices.Sort(lists)
	return lists
}

func appendLists(lists []string, path string, object map[string]any) []string {
	for name, value := range object {
		switch value := value.(type) {
		case map[string]any:
			lists = appendLists(lists, path+name+".", value)
		case []any:
			var items []string
			for _, item := range value {
				items = append(items, fmt.Sprint(item))
			}
			lists = append(lists, path+name+": "+strings.Join(items, ", "))
		}
	}
	return lists
}
