package core

import "slices"

// Stats are the values of Kafka's KafkaController gauges. Outside a term, all
// but UncleanElections are zero.
type Stats struct {
	Brokers            int
	Topics, Partitions int
	TopicsToDelete     int
	OfflinePartitions  int
	Imbalanced         int // partitions not led by their preferred replica
	QueuedEvents       int
	UncleanElections   int64 // since startup
}

// Stats counts the cluster's state. Topics that are being deleted are neither
// offline nor imbalanced.
func (m *Machine) Stats() Stats {
	s := Stats{Brokers: len(m.brokers), Topics: len(m.topics), TopicsToDelete: len(m.queued),
		QueuedEvents: len(m.queue), UncleanElections: m.uncleanElections}
	for _, t := range m.topics {
		for _, p := range t.partitions {
			if p.led {
				s.Partitions++
			}
			if t.deletion {
				continue
			}
			if p.state == partitionOffline {
				s.OfflinePartitions++
			}
			if p.imbalanced() {
				s.Imbalanced++
			}
		}
	}
	return s
}

// imbalanced reports whether the preferred replica should lead and does not. One
// that a reassignment is adding counts once it is in the ISR.
func (p *partition) imbalanced() bool {
	if !p.led || len(p.replicas) == 0 || p.lead.Leader == p.replicas[0] {
		return false
	}
	return !slices.Contains(p.adding, p.replicas[0]) || slices.Contains(p.lead.ISR, p.replicas[0])
}
