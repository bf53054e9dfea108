package kraft

import (
	"fmt"
	"slices"

	"barnabas/internal/zk/znode"
)

// noLeaderChange is the leader in a change record that leaves the leader epoch alone.
const noLeaderChange = -2

// epochGap separates the leader epochs of Barnabas from KRaft's, so that a log shows who wrote a batch.
const epochGap = 1000

type partition struct {
	znode.Assignment
	leader, epoch int32
	isr, eligible []int32
	lastKnown     []int32 // the last leader, while the ISR is empty
}

func (im *image) applyPartition(m *message) error {
	index, id := m.Int32(), m.UUID()
	switch t := im.topics[id]; {
	case t == nil:
		return fmt.Errorf("topic %s does not exist", id)
	case m.kind == partitionRecord:
		t.partitions[index] = readPartition(m)
	case t.partitions[index] == nil:
		return fmt.Errorf("partition %s-%d does not exist", t.name, index)
	default:
		m.eachTagged(t.partitions[index].change)
	}
	return nil
}

func readPartition(m *message) *partition {
	p := &partition{}
	for _, list := range []*[]int32{&p.Replicas, &p.isr, &p.Removing, &p.Adding} {
		m.brokers(list)
	}
	p.leader, p.epoch = m.Int32(), m.Int32()
	m.Int32() // the partition epoch
	if m.version >= 1 {
		m.Take(16 * m.Array(true, 16)) // directory ids
	}
	m.eachTagged(func(tag uint32, field *message) {
		switch tag {
		case 1:
			field.brokers(&p.eligible)
		case 2:
			field.brokers(&p.lastKnown)
		}
	})
	return p
}

// change applies a field of a change record.
func (p *partition) change(tag uint32, field *message) {
	switch tag {
	case 0:
		field.brokers(&p.isr)
	case 1:
		if leader := field.Int32(); leader != noLeaderChange {
			p.leader, p.epoch = leader, p.epoch+1
		}
	case 2:
		field.brokers(&p.Replicas)
	case 3:
		field.brokers(&p.Removing)
	case 4:
		field.brokers(&p.Adding)
	case 6:
		field.brokers(&p.eligible)
	case 7:
		field.brokers(&p.lastKnown)
	}
}

// clearEligible applies to all topics if the name is empty.
func (im *image) clearEligible(name string) {
	for _, t := range im.topics {
		if name != "" && name != t.name {
			continue
		}
		for _, p := range t.partitions {
			p.eligible, p.lastKnown = nil, nil
		}
	}
}

// state converts the partition. It begins a new leader epoch, since a crashed leader may
// have lost the end of the last one. Unlike KRaft's, the ISR is never empty.
func (p *partition) state(minISR int32) znode.PartitionState {
	s := znode.PartitionState{Leader: p.leader, LeaderEpoch: p.epoch + epochGap, ISR: p.isr,
		ControllerEpoch: controllerEpoch}
	switch {
	case len(p.isr) > 0:
	case len(p.eligible) == 0: // no replica is known to be complete, so the logs are compared
		s.ISR, s.Unverified = p.Replicas, p.Replicas
	case len(p.lastKnown) > 0 && slices.Contains(p.eligible, p.lastKnown[0]):
		s.ISR = p.lastKnown[:1]
	default:
		s.ISR = p.eligible
	}
	for _, id := range p.eligible {
		if !slices.Contains(s.ISR, id) {
			s.Eligible, s.MinISR = append(s.Eligible, id), minISR
		}
	}
	return s
}
