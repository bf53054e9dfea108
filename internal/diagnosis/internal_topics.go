package diagnosis

import (
	"context"
	"fmt"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

var internalTopicCleanup = problem.Define(problem.Definition{
	Code: "internal-topic-cleanup", Severity: problem.Warning,
	Meaning: "The [cleanup settings](../operate/daily/cleanup.md#internal-topics) of an internal topic or of `_schemas` delete " +
		"offsets, transactions, the progress of share groups or schemas that are still in use. " +
		"Or the topic of offsets or transactions is not compacted, and grows without limit.",
	Remedy: "Set `cleanup.policy=compact`. For `__share_group_state`, set `cleanup.policy=delete`, `retention.ms=-1` and " +
		"`retention.bytes=-1` instead.",
	Runbook: "docs/operate/daily/cleanup.md#internal-topics",
})

// stateTopics are the topics whose old records stay in use, with what those hold.
var stateTopics = map[string]string{
	topicname.Offsets:      "committed offsets",
	topicname.Transactions: "the states of transactions",
	topicname.ShareState:   "the progress of share groups",
	wire.SchemasTopic:      "schemas",
}

// checkInternalTopics also judges the replicas that follow. Each broker applies its own defaults, and may lead next.
func (b *Broker) checkInternalTopics(context.Context) ([]problem.Problem, error) {
	var problems []problem.Problem
	for name := range stateTopics {
		if c := ownConfig(b.Replicas.Topic([]byte(name))); c != nil {
			problems = append(problems, internalTopicProblems(name, c)...)
		}
	}
	return problems, nil
}

// ownConfig returns the config of a topic's logs on this broker. It is nil if there are none, and
// while a link or a restore fills the topic, which then sets the config too.
func ownConfig(t *replica.Topic) *config.Topic {
	if t == nil {
		return nil
	}

	for index := range int32(t.Len()) {
		p := t.Partition(index)
		if p == nil || p.WriteMode() != replica.Writable {
			continue
		}
		if log := p.Log(); log != nil {
			return log.Config()
		}
	}
	return nil
}

// internalTopicProblems judges the config of one of stateTopics. The text names no broker, so that
// all of them report the same.
func internalTopicProblems(topic string, c *config.Topic) []problem.Problem {
	if c.CleanupSuspended != "" {
		return nil // nothing is deleted, and cleanup-suspended says why
	}

	// The share coordinator deletes what it no longer needs. Its updates build on each other, so
	// compaction would drop some that it does need.
	isShareState := topic == topicname.ShareState
	settings := "cleanup.policy=compact"
	if isShareState {
		settings = "cleanup.policy=delete,retention.ms=-1,retention.bytes=-1"
	}

	var cause string
	switch {
	case c.Delete && (c.RetentionMs >= 0 || c.RetentionBytes >= 0):
		cause = fmt.Sprintf("retention applies to %s, so it can delete %s while still in use", topic, stateTopics[topic])
	case isShareState && c.Compact:
		cause = fmt.Sprintf("%s is compacted, which can delete %s while still in use", topic, stateTopics[topic])
	case !c.Compact && (topic == topicname.Offsets || topic == topicname.Transactions):
		cause = fmt.Sprintf("%s is not compacted, so it grows without limit, and its coordinators take ever longer to load it", topic)
	default:
		return nil
	}

	return []problem.Problem{internalTopicCleanup.New(problem.Topic(topic), cause, problem.Remedy{
		Text:    "Give the topic the cleanup settings that it needs. That does not bring back what was deleted.",
		Command: []string{"configs", "alter", "--topic", topic, "--add-config", settings},
	})}
}
