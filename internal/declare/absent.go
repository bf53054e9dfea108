package declare

import (
	"context"
	"fmt"

	"barnabas/internal/declare/spec"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// absence is what a plan must know of the brokers that are down. It is read only if a topic
// needs more replicas than there are live brokers.
type absence struct {
	brokers   []int32         // those that have replicas
	creatable map[string]bool // the new topics that the cluster would create nevertheless
}

// hint returns the end of an error about too few brokers.
func (a absence) hint() (text string) {
	for _, id := range a.brokers {
		text += fmt.Sprintf(", and broker %d is down", id)
	}
	return text
}

// readAbsence follows readTopics. It has the cluster validate the new topics, since only the
// controller knows whether a broker that is down may take replicas.
func (c Cluster) readAbsence(ctx context.Context, s *spec.Spec, _ Policy, current *state) error {
	trial := kmsg.NewPtrCreateTopicsRequest()
	trial.ValidateOnly = true
	tooFew := false
	for _, topic := range s.Topics {
		if topic.Factor <= current.brokers {
			continue
		}
		tooFew = true
		if current.topics[topic.Name] == nil {
			trial.Topics = append(trial.Topics,
				kmsg.CreateTopicsRequestTopic{Topic: topic.Name, NumPartitions: 1, ReplicationFactor: int16(topic.Factor)})
		}
	}
	if !tooFew {
		return nil
	}

	current.absent.brokers = c.fencedBrokers(ctx)
	if len(trial.Topics) == 0 {
		return nil
	}

	response, err := trial.RequestWith(ctx, c.Kafka)
	if err != nil {
		return err
	}
	current.absent.creatable = map[string]bool{}
	for _, result := range response.Topics {
		// The trial lacks the configs that a team's limits may need. Those are checked after the placement.
		current.absent.creatable[result.Topic] = result.ErrorCode == 0 || result.ErrorCode == kerr.PolicyViolation.Code
	}
	return nil
}

// fencedBrokers returns none after an error: they only improve a message, and older brokers lack the request.
func (c Cluster) fencedBrokers(ctx context.Context) (ids []int32) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil
	}
	for _, broker := range response.Brokers {
		if broker.IsFenced {
			ids = append(ids, broker.NodeID)
		}
	}
	return ids
}
