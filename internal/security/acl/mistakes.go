package acl

import (
	"fmt"
	"regexp"
	"strings"
)

// furtherPrincipal matches where a list goes on. A comma alone is no sign of one, since the names of
// certificates and of LDAP groups have commas.
var furtherPrincipal = regexp.MustCompile(`(?i)[,; ](User|Group):`)

// PrincipalMistake explains why the principal of an ACL, which brokers accept, does not match whom
// it seems to name. It returns "" if it sees no such reason.
func PrincipalMistake(principal string) string {
	kind, name, _ := strings.Cut(principal, ":")
	switch {
	case kind != "User" && strings.EqualFold(kind, "User"):
		return fmt.Sprintf("%s matches no user; Kafka spells it User:%s", principal, name)
	case kind != "Group" && strings.EqualFold(kind, "Group"):
		return fmt.Sprintf("%s matches no group; it is spelled Group:%s", principal, name)
	case kind != "User" && kind != "Group":
		return fmt.Sprintf("the type of principal %s is not User or Group, so Barnabas matches nobody with it", principal)
	case furtherPrincipal.MatchString(name):
		return fmt.Sprintf("%q is one name and not a list; give each principal its own ACL", principal)
	case name != strings.TrimSpace(name):
		return fmt.Sprintf("the space in %q is part of the name; write %s:%s", principal, kind, strings.TrimSpace(name))
	case name == Wildcard && kind == "Group":
		return "* is not a wildcard in Group:*; for everybody, use " + AnyUser
	case name != Wildcard && strings.Contains(name, Wildcard) && !strings.Contains(name, "="): // a certificate's name may have one
		return fmt.Sprintf("* is not a wildcard in %s; name each principal", principal)
	}
	return ""
}
