package compare

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the steps that grant access to records which the source's ACLs may not be meant for.
// Each first says who could then read them (invariant 4).

// denySteps returns the step that removes a Deny on topics, which only this cluster has. Nothing records whether a
// link has left it or an operator has added it, so the operator decides. closed is from closedByLocalDenies.
func (c *comparison) denySteps(b plan.ACL, orphans, closed []string) []state.Step {
	if b.ResourceType != kmsg.ACLResourceTypeTopic {
		return nil
	}

	// A finished link repeats this text, so it must also hold for a topic that is created later.
	var warning string
	switch _, exists := c.Here.Topics[b.ResourceName]; {
	case !exists && !plan.IsBroad(b) && c.Broker.Bool("allow.everyone.if.no.acl.found"):
		warning = "Without this Deny, a topic of that name may have no ACL, and " + warnOfReader(plan.Anyone, describeTopics(b))
	case plan.Covers(b, closed):
		warning = "Without its Denies, a topic has no ACL, and " + warnOfReader(plan.Anyone, describeTopics(b))
	case plan.IsAboutReading(b), b.Operation == kmsg.ACLOperationDescribe: // a consumer must also find the topic
		warning = "Without this Deny, an Allow would be enough, and " + warnOfReader(b.Principal, describeTopics(b))
	default:
		warning = fmt.Sprintf("Removing this Deny opens no record to a reader, but no longer denies %v on %s to %s.",
			b.Operation, describeTopics(b), describeUser(b.Principal))
	}

	const advice = " If the Deny was lifted at the source, and is not needed here, remove it:"
	steps := aclSteps(state.RemoveDenyCode, warning+advice, b, "--remove", "--force")
	if !plan.IsBroad(b) && plan.Covers(b, orphans) && c.State.Follows(b.ResourceName) {
		steps[0].Topic = b.ResourceName
	}
	return steps
}

// closedByLocalDenies returns the sorted topics that would be open to everyone without the Denies that the source lacks.
func (c *comparison) closedByLocalDenies(there, here plan.ACLs) []string {
	if !c.Broker.Bool("allow.everyone.if.no.acl.found") {
		return nil
	}

	others := maps.Clone(here)
	maps.DeleteFunc(others, func(hash uint64, b plan.ACL) bool {
		_, shared := there[hash]
		return !shared && !plan.IsAllow(b)
	})
	return others.Uncovered(slices.Sorted(maps.Keys(c.Here.Topics)))
}

// withheldAllowSteps returns the step that adds an Allow which the link has not copied, because it covers some orphans.
func (c *comparison) withheldAllowSteps(b plan.ACL, orphans []string) []state.Step {
	warning := fmt.Sprintf("Adding this Allow opens no record to a reader, but grants %v on %s to %s.",
		b.Operation, describeTopics(b), describeUser(b.Principal))
	if plan.IsAboutReading(b) {
		warning = "With this Allow, " + warnOfReader(b.Principal, describeTopics(b))
	}

	const advice = " The records here are those of a topic that the source has deleted or replaced. " +
		"If clients need this ACL, and you accept that, add it:"
	steps := aclSteps(state.OpenCopyCode, warning+advice, b, "--add")

	covered := plan.Covered(b, orphans)
	isWritable := func(name string) bool {
		return !c.State.Follows(name) || (c.Failover != nil && slices.Contains(c.Failover.Topics, name))
	}
	if !slices.ContainsFunc(covered, isWritable) {
		steps[0].Topic = covered[0]
	}
	return steps
}

func warnOfReader(principal, topics string) string {
	return fmt.Sprintf("%s could then read %s here, old records included.", describeUser(principal), topics)
}

func describeUser(principal string) string {
	if principal == plan.Anyone {
		return "any user"
	}
	return principal
}

func describeTopics(b plan.ACL) string {
	switch {
	case b.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed:
		return fmt.Sprintf("the topics that begin with %q", b.ResourceName)
	case plan.IsBroad(b):
		return "the topics"
	}
	return "topic " + b.ResourceName
}
