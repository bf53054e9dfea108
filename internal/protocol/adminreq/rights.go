package adminreq

import "barnabas/internal/protocol/command"

// RightsCommand returns the caller's acl.Operations on the cluster. Kafka's request for them counts
// as a denial without Describe, which a tool that polls must not cause.
const RightsCommand = "rights"

var _ = command.Define[struct{}](command.Spec{
	Name: RightsCommand, Access: command.Anyone,
	Summary: "Returns the operations that the caller may perform on the cluster.",
})
