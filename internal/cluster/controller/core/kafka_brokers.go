package core

import (
	"slices"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// kafkaBrokers are the brokers that were last seen as Kafka (package membership records them).
type kafkaBrokers struct {
	ids []int32
	err jute.Error // why the records could not be read; any broker may then have one
}

// among returns the brokers of the replicas that may have been last seen as Kafka.
func (k kafkaBrokers) among(replicas []replica) []int32 {
	return filter(brokersOf(replicas), func(id int32) bool { return k.err != jute.OK || slices.Contains(k.ids, id) })
}

// readKafkaBrokers precedes each decision to delete a topic without a dead broker. The watch resumes
// the deletion when an operator clears a record. A missing parent has no watch, and blocks nothing.
func (m *Machine) readKafkaBrokers() {
	list := m.readOne(Read{Kind: ReadChildren, Path: znode.KafkaBrokers, Watch: true})
	m.lastKafka = kafkaBrokers{}
	if list.Err != jute.ErrNoNode {
		m.lastKafka.err = list.Err
	}

	for _, name := range list.Children {
		if id, err := znode.ParseBrokerID(name); err == nil {
			m.lastKafka.ids = append(m.lastKafka.ids, id)
		}
	}
}

func (m *Machine) unregistered(r replica) bool { return m.brokers[r.broker] == nil }

// awaitsUnregistered reports whether a topic has an undeleted replica on an unregistered broker.
func (m *Machine) awaitsUnregistered(t *topic) bool {
	for _, p := range t.partitions {
		for _, have := range p.replicaStates {
			if have.state != replicaDeleted && m.brokers[have.broker] == nil {
				return true
			}
		}
	}
	return false
}
