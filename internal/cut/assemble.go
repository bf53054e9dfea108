package cut

import (
	"fmt"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

// reading is what a leader has read of a partition.
type reading struct {
	Name     wire.TopicPartition
	TopicID  string
	Position Partition
}

// storedTopic is a topic as ZooKeeper has it after the last reading.
type storedTopic struct {
	name, id string
	leaders  []leadership // by partition
	// known is how many partitions the controller knew before the first step.
	known int
}

type leadership struct {
	broker int32 // -1: none
	epoch  int32 // -1: there has never been a leader
}

// assemble returns the topics by id, or an error if the readings are no cut (invariant 4).
// readings has an entry for each broker that took part in all steps.
func assemble(stored []storedTopic, readings map[int32][]reading) (map[string]Topic, error) {
	type source struct {
		broker    int32
		topicID   string
		partition int32
	}
	read := map[source]Partition{}
	for broker, list := range readings {
		for _, r := range list {
			read[source{broker, r.TopicID, r.Name.Partition}] = r.Position
		}
	}

	topics := map[string]Topic{}
	for _, t := range stored {
		partitions := make([]Partition, len(t.leaders))
		for i, leader := range t.leaders {
			position, wasRead := read[source{leader.broker, t.id, int32(i)}]
			_, tookPart := readings[leader.broker]
			// A partition that is new, and that its first leader did not have yet, was empty. A new
			// transaction coordinator has had no lease, and may have committed since.
			neverLed := leader.epoch < 0 || (leader.epoch == 0 && tookPart)
			wasEmpty := !wasRead && neverLed && i >= t.known && t.name != topicname.Transactions
			switch {
			case wasRead && position.Epoch == leader.epoch:
				partitions[i] = position
			case wasEmpty:
			case leader.broker < 0:
				return nil, fmt.Errorf("%s-%d has no leader", t.name, i)
			default:
				return nil, fmt.Errorf("the leader of %s-%d has changed", t.name, i)
			}
		}
		topics[t.id] = Topic{t.name, partitions}
	}
	return topics, nil
}
