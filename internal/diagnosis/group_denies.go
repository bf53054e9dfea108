package diagnosis

import (
	"context"
	"fmt"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

var groupDenyIgnored = problem.Define(problem.Definition{
	Code: "group-deny-ignored", Severity: problem.Warning,
	Meaning: "An ACL denies something to a `Group:` principal, and a live broker does not know who is in a group. It runs Kafka, " +
		"or lacks `sasl.oauthbearer.groups.claim.name`. The members keep there what other ACLs allow them.",
	Remedy:  "[Set the property](../operate/security/authorization.md#groups) on every broker, or replace the Deny with narrower Allows.",
	Runbook: "docs/operate/security/authorization.md#groups",
})

// checkGroupDenies reports this broker if it ignores a Deny for a group, and the Kafka brokers, which
// do not report that by themselves. Every broker runs it, because the controller may be one of those.
func (b *Broker) checkGroupDenies(context.Context) ([]problem.Problem, error) {
	if b.Authorizer == nil || !b.Authorizer.Policy().DeniesGroups() {
		return nil, nil
	}

	var problems []problem.Problem
	report := func(broker int32, why, remedy string) {
		cause := fmt.Sprintf("broker %d ignores the ACLs that deny something to a Group: principal, because %s", broker, why)
		remedy += ", or replace those ACLs with narrower Allows."
		problems = append(problems, groupDenyIgnored.New(problem.Node(broker), cause, problem.Remedy{Text: remedy}))
	}
	if !b.ReadsGroups() {
		report(b.ID, "it does not take groups from every OAuth login",
			"Set sasl.oauthbearer.groups.claim.name for each of its listeners with OAUTHBEARER and restart it")
	}

	// A broker that has not identified itself does not respond, which is a problem of its own.
	older, _ := b.Peers.BrokersBelow(wire.Level0_11)
	for _, id := range older {
		report(id, "it runs Kafka", "Migrate it and set sasl.oauthbearer.groups.claim.name")
	}
	return problems, nil
}
