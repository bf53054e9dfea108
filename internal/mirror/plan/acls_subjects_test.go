package plan

import (
	"maps"
	"slices"
	"testing"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTheACLsOfASubjectComeWithTheirDeniesAndOutlastAPromotion(t *testing.T) {
	there := ACLs{}
	add := func(permission kmsg.ACLPermissionType, user, name string, pattern kmsg.ACLResourcePatternType) uint64 {
		b := ACL{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, ResourcePatternType: pattern,
			Principal: "User:" + user, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: permission}
		there[HashACL(b)] = b
		return HashACL(b)
	}
	allow := add(kmsg.ACLPermissionTypeAllow, "eve", "shop/money.proto", kmsg.ACLResourcePatternTypeLiteral)
	deny := add(kmsg.ACLPermissionTypeDeny, "bob", "shop/money.proto", kmsg.ACLResourcePatternTypeLiteral)
	overriding := add(kmsg.ACLPermissionTypeDeny, "eve", "shop", kmsg.ACLResourcePatternTypePrefixed)
	add(kmsg.ACLPermissionTypeDeny, "eve", "other", kmsg.ACLResourcePatternTypePrefixed)

	first := DecideACLs(state.LinkNode{}, there, ACLs{}, ACLScope{Mirrored: []string{wire.SchemasTopic, "orders"}})
	want := slices.Sorted(slices.Values([]uint64{allow, deny, overriding}))
	if !slices.Equal(slices.Sorted(maps.Keys(first.Add)), want) {
		t.Errorf("copied ACLs = %v, want all but the Deny on another prefix", first.Add)
	}

	clear(there)
	promoted := ACLScope{Mirrored: []string{"orders"}, Writable: []string{wire.SchemasTopic}}
	if second := DecideACLs(state.LinkNode{CopiedACLs: first.Copied}, there, first.Add, promoted); len(second.Remove) > 0 {
		t.Errorf("ACLs removed after the promotion = %v, want none", second.Remove)
	}
}
