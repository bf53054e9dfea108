package security

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/security/acl"
	"barnabas/internal/security/oauth"
)

const (
	groupsClaimKey  = "sasl.oauthbearer.groups.claim.name"
	subjectClaimKey = "sasl.oauthbearer.sub.claim.name"
)

// User is who has logged in.
type User struct {
	Principal string
	// Groups and Name come from an OAuth token, and only if sasl.oauthbearer.groups.claim.name is set.
	Groups *acl.Groups
	Name   string // for people to read. Its owner may be able to change it, so it decides nothing.
}

func userOf(b oauth.Bearer) User {
	return User{Principal: userPrefix + b.Subject, Groups: acl.NewGroups(b.Groups), Name: b.Name}
}

// checkGroupsClaim returns an error if a listener that validates tokens must not take groups from them.
func (b *builder) checkGroupsClaim(v *oauth.Validator) error {
	if v.GroupsClaim == "" {
		return nil
	}

	// Providers sign the tokens of many tenants and applications with the same keys, and each of
	// those can have a group of any name.
	if v.Issuer == "" || len(v.Audience) == 0 {
		return fmt.Errorf("%s needs both %s and %s, so that no other tenant or application can name the groups", groupsClaimKey, issuerKey, audienceKey)
	}

	if slices.Contains(oauth.NameClaims, v.SubjectClaim) {
		b.warn(fmt.Sprintf("%s=%s: a person who can choose that name at the provider gets the rights of any user, "+
			"a super user's included; use a claim that the provider assigns, such as sub", subjectClaimKey, v.SubjectClaim))
	}
	return nil
}

// warnOfUnusedGroups reports the settings for groups that have no effect on this node.
func warnOfUnusedGroups(c *config.Broker, listeners map[string]*Listener, r *report) {
	if q := c.Quorum(); c.ControllerOnly() || q != nil && listeners[q.ListenerName] != nil {
		return // nodes share their properties, and those of the clients' listeners are not loaded here
	}

	warn := func(text string) { r.warnings = append(r.warnings, config.Warning{Text: text}) }
	reading, _ := countGroupReaders(listeners)
	if reading == 0 {
		if strings.TrimSpace(c.String(groupsClaimKey)) != "" && len(r.errs) == 0 {
			warn(groupsClaimKey + " has no effect, because no listener with OAUTHBEARER uses it")
		}
		return
	}

	if i := slices.IndexFunc(c.SuperUsers(), acl.IsGroup); i >= 0 {
		warn("super.users: the members of " + c.SuperUsers()[i] + " are no super users; give the group ACLs instead")
	}
}

// ReadsGroups reports whether the ACLs for groups bind every login with an OAuth token, and there can
// be such logins.
func (m *Manager) ReadsGroups() bool {
	reading, ignoring := countGroupReaders(*m.listeners.Load())
	return reading > 0 && ignoring == 0
}

// countGroupReaders counts the listeners with OAUTHBEARER that take groups from tokens, and those that do not.
func countGroupReaders(listeners map[string]*Listener) (reading, ignoring int) {
	for _, l := range listeners {
		switch v := l.tokenExchange().validator; {
		case v == nil:
		case v.GroupsClaim != "":
			reading++
		default:
			ignoring++
		}
	}
	return reading, ignoring
}
