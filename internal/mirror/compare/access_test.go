package compare

import (
	"testing"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestALiftedDenyThatRestrictsASubjectsAllowIsListed(t *testing.T) {
	onPrefix := func(permission kmsg.ACLPermissionType, prefix string) plan.ACL {
		return plan.ACL{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: prefix, ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
			Principal: "User:bob", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: permission,
		}
	}
	allow, deny := onPrefix(kmsg.ACLPermissionTypeAllow, "lib/"), onPrefix(kmsg.ACLPermissionTypeDeny, "lib")

	for name, test := range map[string]struct {
		schemas *state.TopicNode
		want    int
	}{
		"mirrored":     {&state.TopicNode{Link: "l", LinkID: "id", State: state.Mirroring}, 1},
		"promoted":     {&state.TopicNode{Link: "l", LinkID: "id", State: state.Finished}, 1},
		"never copied": {nil, 0},
	} {
		in := equalClusters(t)
		if test.schemas != nil {
			in.State.Topics[wire.SchemasTopic] = *test.schemas
			in.Here.Topics[wire.SchemasTopic] = LocalTopic{}
		}
		in.Source.ACLs.Value[1] = allow
		in.Here.ACLs.Value = plan.ACLs{1: allow, 2: deny, 3: onPrefix(kmsg.ACLPermissionTypeDeny, "other")}

		listed := 0
		for _, o := range Compare(in) {
			if o.Kind != state.OmittedACL {
				continue
			}
			listed++
			if o.Name != plan.DescribeACL(deny) {
				t.Errorf("%s: listed ACL = %q, want %q", name, o.Name, plan.DescribeACL(deny))
			}
		}
		if listed != test.want {
			t.Errorf("%s: listed ACLs = %d, want %d", name, listed, test.want)
		}
	}
}
