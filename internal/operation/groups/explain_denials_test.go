package groups

import (
	"testing"

	"barnabas/internal/operation/clients"
	"barnabas/internal/protocol/command"
	"barnabas/internal/security/acl"
	table "barnabas/internal/service/clients"
)

func TestOnlyADeniedRightOfConsumersHoldsAGroupBack(t *testing.T) {
	r := Report{Group: "workers"}
	for op, want := range map[acl.Operation]bool{acl.Read: true, acl.Describe: true, acl.DescribeConfigs: false, acl.Delete: false} {
		cause := table.Cause{Kind: table.Denied, Detail: op.String(), ResourceType: command.Group, Resource: r.Group}
		if got := r.suffersFrom(new(clients.Client), table.Failure{Cause: cause}); got != want {
			t.Errorf("a denial of %v is a reason = %t, want %t", op, got, want)
		}
	}
}
