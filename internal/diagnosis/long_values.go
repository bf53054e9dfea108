package diagnosis

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

var valueTooLong = problem.Define(problem.Definition{
	Code: "value-too-long", Severity: problem.Warning,
	Meaning: "A stored config or ACL has a string above 32,767 bytes, which Kafka's protocol cannot carry. It is in force. " +
		"But describing that config fails, and listings lack that ACL, so `apply --prune`, `export` and a link's copy of ACLs stop.",
	Remedy:  "[Delete or shorten it](../zookeeper/stored-configuration.md#values-that-are-too-long).",
	Runbook: "docs/zookeeper/stored-configuration.md#values-that-are-too-long",
})

// checkLongValues reports what an earlier release, or a tool that writes to ZooKeeper, has stored.
func (b *Broker) checkLongValues(context.Context) ([]problem.Problem, error) {
	c := b.Config.Load()
	var problems []problem.Problem
	report := func(of problem.Resource, key string, remedy problem.Remedy) {
		cause := fmt.Sprintf("the config %.80s of %s is longer than %d bytes, so clients cannot describe the configs there",
			key, of, wire.MaxString)
		problems = append(problems, valueTooLong.New(of, cause, remedy))
	}
	shorten := problem.Remedy{Text: "Set a shorter value with barnabas configs set, or remove it with --delete-config."}

	topicKeys := map[string]bool{}
	b.TopicsWhere(func(overrides map[string]string) bool {
		for _, key := range c.LongTopicKeys(overrides) {
			topicKeys[key] = true
		}
		return false
	})
	for _, key := range slices.Sorted(maps.Keys(topicKeys)) {
		remedy := shorten
		if strings.HasSuffix(key, ".throttled.replicas") {
			remedy.Text = "Remove it with barnabas configs alter --delete-config. While a reassignment of the topic needs its throttle, set it to * instead."
		}
		hasKey := func(overrides map[string]string) bool { return slices.Contains(c.LongTopicKeys(overrides), key) }
		for _, topic := range b.TopicsWhere(hasKey) {
			report(problem.Topic(topic), key, remedy)
		}
	}

	for group, keys := range b.LongGroupKeys() {
		for _, key := range keys {
			report(problem.Resource{Kind: problem.KindGroup, Name: group}, key, shorten)
		}
	}
	for _, key := range c.LongKeys() {
		report(problem.Node(b.ID), key, problem.Remedy{Text: "Shorten it with barnabas configs set, or in the broker's file if it is there."})
	}
	return append(problems, b.longACLProblems()...), nil
}

// longACLProblems are the cluster's, since Describe on the cluster is the right to list ACLs.
func (b *Broker) longACLProblems() (problems []problem.Problem) {
	if b.Authorizer == nil {
		return nil
	}

	for _, found := range b.Authorizer.Policy().TooLong() {
		e := found.Entry
		cause := fmt.Sprintf("the ACL %s %s on %.80q for %.80q from host %.80q has a name above %d bytes, so listings lack it",
			e.Permission, e.Operation, found.Pattern, e.Principal, e.Host, wire.MaxString)
		problems = append(problems, valueTooLong.New(problem.Cluster(), cause, problem.Remedy{
			Text: "It is still in force. Remove it with a filter that leaves out the long name, and add again the other ACLs that the filter removes.",
		}))
	}
	return problems
}
