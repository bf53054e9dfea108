package diagnosis

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

var schemasNotEnforced = problem.Define(problem.Definition{
	Code: "schema-validation-off", Severity: problem.Warning,
	Meaning: "A topic's configs ask for schema validation, and a live broker would store any record. It runs Kafka, " +
		"or lacks `schema.validation.enable`.",
	Remedy:  "Migrate that broker or [set the property](../develop/validation.md#turn-it-on). Or delete the topic's configs.",
	Runbook: "docs/develop/validation.md#turn-it-on",
})

// checkValidation reports the topics whose records this broker would not validate, and those that a Kafka
// broker would not. Every broker runs it, because only those with a replica follow a topic's configs.
func (b *Broker) checkValidation(ctx context.Context) ([]problem.Problem, error) {
	// A broker that has not identified itself does not respond, which is a problem of its own.
	older, _ := b.Peers.BrokersBelow(wire.Level0_12)
	enabled := b.Config.Load().Bool(config.SchemaValidationKey)

	// Without the property, a migration must not read every topic's configs.
	var err error
	var topics []string
	if enabled && len(older) > 0 {
		topics, err = b.validatingOnlyOn(ctx, older)
	}
	topics = append(topics, b.TopicsWhere(config.AsksForValidation)...)
	slices.Sort(topics)

	var problems []problem.Problem
	for _, topic := range slices.Compact(topics) {
		var why string
		var remedy problem.Remedy
		switch {
		case b.Metadata.Topic(topic) == nil:
			continue
		case len(older) > 0:
			why = fmt.Sprintf("brokers %v run Kafka", older)
			remedy.Text = "Migrate them, or delete the topic's configs of schema validation."
		case !enabled && b.Replicas.Topic([]byte(topic)) != nil:
			// It names no broker, so that the replicas' reports are shown as one.
			why = config.SchemaValidationKey + " is off on a broker with a replica"
			remedy.Text = "Delete the topic's configs of schema validation, or turn the property on and remove any broker's own value. " +
				"Every topic with such configs then rejects the records that do not fit."
			remedy.Command = []string{"configs", "set", "--broker-defaults", config.SchemaValidationKey + "=true"}
		default:
			continue
		}

		cause := fmt.Sprintf("topic %s asks for schema validation, which is not enforced because %s", topic, why)
		problems = append(problems, schemasNotEnforced.New(problem.Topic(topic), cause, remedy))
	}
	return problems, err
}

// validatingOnlyOn returns the topics that ask for validation and have all their replicas on the given brokers,
// so that no other broker needs to follow their configs.
func (b *Broker) validatingOnlyOn(ctx context.Context, brokers []int32) (topics []string, err error) {
	isElsewhere := func(replica int32) bool { return !slices.Contains(brokers, replica) }
	for _, t := range b.Metadata.Topics() {
		if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return slices.ContainsFunc(p.Replicas, isElsewhere) }) {
			continue
		}

		data, _, err := b.ZooKeeper.Get(ctx, znode.TopicConfig(t.Name).Path())
		if errors.Is(err, jute.ErrNoNode) {
			continue
		} else if err != nil {
			return topics, err
		}

		// Configs that cannot be decoded ask for nothing.
		if overrides, _ := znode.DecodeConfig(data); config.AsksForValidation(overrides) {
			topics = append(topics, t.Name)
		}
	}
	return topics, nil
}
