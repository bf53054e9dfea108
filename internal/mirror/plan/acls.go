package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type ACL = kmsg.CreateACLsRequestCreation

func DescribeACL(b ACL) string {
	return fmt.Sprintf("%v %s from %s to %v %v:%v:%s", b.PermissionType, b.Principal, b.Host, b.Operation,
		b.ResourceType, b.ResourcePatternType, b.ResourceName)
}

// Covers reports whether an ACL applies to one of the sorted topics.
func Covers(b ACL, topics []string) bool {
	i, found := slices.BinarySearch(topics, b.ResourceName)
	switch {
	case b.ResourceType != kmsg.ACLResourceTypeTopic:
		return false
	case b.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed:
		return i < len(topics) && strings.HasPrefix(topics[i], b.ResourceName)
	}
	return found || (b.ResourceName == "*" && len(topics) > 0)
}

// InScope reports whether a link with these sorted topics copies an ACL.
func InScope(b ACL, topics []string) bool {
	ofClients := b.ResourceType == kmsg.ACLResourceTypeGroup || b.ResourceType == kmsg.ACLResourceTypeTransactionalId
	return ofClients || Covers(b, topics)
}

// PrefixOf returns what all names that an ACL matches begin with, and whether it matches more than one.
func PrefixOf(b ACL) (prefix string, many bool) {
	prefixed := b.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed
	if !prefixed && b.ResourceName == "*" {
		return "", true
	}
	return b.ResourceName, prefixed
}

// Restricts reports whether a Deny may apply to a request that a wildcard or prefixed Allow matches.
func Restricts(deny, allow ACL) bool {
	const anyone = "User:*"
	allowed, _ := PrefixOf(allow)
	denied, many := PrefixOf(deny)
	sameName := strings.HasPrefix(denied, allowed) || (many && strings.HasPrefix(allowed, denied))
	sameUser := deny.Principal == allow.Principal || deny.Principal == anyone || allow.Principal == anyone
	return deny.ResourceType == allow.ResourceType && sameName && sameUser
}
