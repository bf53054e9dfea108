package adminreq

import "barnabas/internal/protocol/command"

// RightsCommand returns the caller's acl.Operations on the cluster. Kafka's request for them counts
// as a denial without Describe, which a tool that polls must not cause.
const RightsCommand = "rights"

var _ = command.Define[struct{}](command.Spec{
	Name: RightsCommand, Access: command.Anyone,
	Summary: "Returns the operations that the caller may perform on the cluster.",
})

// PrincipalCommand returns the caller's principal, such as "User:alice". A client cannot tell that from
// its token or certificate, since the brokers' settings decide it.
const PrincipalCommand = "principal"

var _ = command.Define[struct{}](command.Spec{
	Name: PrincipalCommand, Access: command.Anyone,
	Summary: "Returns the caller's principal.",
})

// SeesOffsetsCommand reports whether the caller may describe the offsets topic, whose metadata says which
// brokers are coordinators. Without that right, a request for it by name counts as a denial.
const SeesOffsetsCommand = "sees-offsets"

var _ = command.Define[struct{}](command.Spec{
	Name: SeesOffsetsCommand, Access: command.Anyone,
	Summary: "Says whether the caller may describe the offsets topic.",
})
