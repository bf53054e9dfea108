package core

import (
	"slices"
	"testing"

	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// worldOfPartitions has one topic, with each partition on brokers 1 and 2.
func worldOfPartitions(t *testing.T, partitions int) *world {
	w := newWorld(t, testConfig())
	w.up(1)
	w.up(2)
	w.elect()
	topic := NewTopic{Name: "orders", Assignment: slices.Repeat([][]int32{{1, 2}}, partitions)}
	w.ask(CreateTopics{[]NewTopic{topic}}, func(any) {})
	w.quiet()
	return w
}

//race:off runs one goroutine at a time
func TestAFailoverReadsABoundedPartOfTheStatesAtATime(t *testing.T) {
	const partitions = maxStatesAtOnce + 1
	w := worldOfPartitions(t, partitions)
	w.failover()
	for len(w.io) > 0 {
		if reads, _ := w.io[0].(Reads); len(reads.Ops) > maxStatesAtOnce {
			t.Errorf("%d reads at once", len(reads.Ops))
		}
		w.doIO()
		for w.deliver() {
		}
	}
	if loaded := len(w.m.partitionsWithState()); loaded != partitions || len(w.problems) > 0 {
		t.Errorf("%d of %d states were loaded; problems: %v", loaded, partitions, w.problems)
	}
}

func TestOnlyBrokersThatAreToldTheSameShareATopicsStates(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(m *Machine, p *partition)
		shared bool
	}{
		{"the same", func(*Machine, *partition) {}, true},
		{"fewer partitions", func(m *Machine, p *partition) { delete(m.batch.lead[2], p) }, false},
		{"a new replica", func(m *Machine, p *partition) { m.addLeaderAndISR([]int32{2}, p, true) }, false},
		{"a request for a report", func(_ *Machine, p *partition) {
			p.lead = znode.PartitionState{Leader: znode.NoLeader, ISR: []int32{1}}
		}, false},
	} {
		m := worldOfPartitions(t, 2).m
		parts := m.allPartitions()
		m.addLeaderAndISRForOnline(parts...)
		tc.change(m, parts[1])
		m.flush()
		effects := m.takeEffects()
		firstState := func(e Effect) *kmsg.LeaderAndISRRequestTopicPartition {
			return &e.(Send).Request.(*kmsg.LeaderAndISRRequest).TopicStates[0].PartitionStates[0]
		}
		if shared := firstState(effects[0]) == firstState(effects[1]); shared != tc.shared {
			t.Errorf("%s: states shared = %t, want %t", tc.name, shared, tc.shared)
		}
	}
}
