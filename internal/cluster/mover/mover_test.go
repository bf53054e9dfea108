package mover

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/wire"
)

// model is a cluster whose reassignments finish only when the test says so.
type model struct {
	Backend // a Step that is given its snapshot needs no other method
	t       *testing.T
	cluster balance.Cluster
	configs map[Resource]map[string]string
	now     time.Time

	configsMu sync.Mutex // a step writes the configs of several topics at once
}

// newModel has three brokers, and partitions of one replica on broker 0.
func newModel(t *testing.T, partitions int32) *model {
	m := &model{t: t, configs: map[Resource]map[string]string{}, now: time.Unix(1, 0)}
	for id := range int32(3) {
		m.cluster.Brokers = append(m.cluster.Brokers, balance.Broker{ID: id, Alive: true})
	}
	for p := range partitions {
		m.cluster.Partitions = append(m.cluster.Partitions, balance.Partition{
			Topic: "t", Partition: p, Replicas: []int32{0}, ISR: []int32{0}, Size: 1000})
	}
	return m
}

func (m *model) Reassign(_ context.Context, moves []balance.Move) (map[wire.TopicPartition]error, error) {
	for _, move := range moves {
		p := m.cluster.Partition(move.TopicPartition())
		if move.To == nil {
			p.Replicas, p.Adding, p.Removing = slices.Concat(balance.Without(p.Replicas, p.Adding), p.Removing), nil, nil
			continue
		}
		if len(m.configs[clusterDefault]) == 0 || m.configs[TopicResource(move.Topic)][listKeys[1]] == "" {
			m.t.Errorf("%v starts without a throttle", p.TopicPartition)
		}
		p.Replicas, p.Adding, p.Removing = move.To, balance.Without(move.To, move.From), balance.Without(move.From, move.To)
	}
	return nil, nil
}

func (m *model) Configs(_ context.Context, resources []Resource, _ []string) (map[Resource]map[string]string, error) {
	m.configsMu.Lock()
	defer m.configsMu.Unlock()
	configs := map[Resource]map[string]string{}
	for _, r := range resources {
		configs[r] = maps.Clone(m.configs[r])
	}
	return configs, nil
}

func (m *model) SetConfig(_ context.Context, r Resource, changes map[string]string) error {
	m.configsMu.Lock()
	defer m.configsMu.Unlock()
	if m.configs[r] == nil {
		m.configs[r] = map[string]string{}
	}
	maps.Copy(m.configs[r], changes)
	maps.DeleteFunc(m.configs[r], func(_, value string) bool { return value == "" })
	return nil
}

// steps runs n steps, a second apart, and returns the last progress.
func (m *model) steps(mover *Mover, in Intent, n int) (p Progress) {
	m.t.Helper()
	for range n {
		var err error
		m.now = m.now.Add(time.Second)
		if p, err = mover.Step(m.t.Context(), m.now, &m.cluster, in); err != nil {
			m.t.Fatal(err)
		}
	}
	return p
}

func (m *model) finishMoves() {
	for i := range m.cluster.Partitions {
		p := &m.cluster.Partitions[i]
		p.Adding, p.Removing, p.ISR, p.Leader = nil, nil, p.Replicas, p.Replicas[0]
	}
}

var drain = Intent{Goal: balance.Goal{Remove: []int32{0}}, Throttle: 100}

func TestMovesArePacedAndASuccessorCleansUp(t *testing.T) {
	m := newModel(t, 12)
	if p := m.steps(New(m), drain, 3); p.Moving != movesPerBroker || p.Moves != 12 || p.Bytes != 12_000 {
		t.Fatalf("progress = %+v, want %d of 12 moves running, and 12000 bytes", p, movesPerBroker)
	}
	m.configs[clusterDefault][rateKeys[0]] = "7" // the operator takes this rate over
	successor := New(m)
	for range 2 {
		m.steps(successor, drain, 3)
		m.finishMoves()
	}
	p := m.steps(successor, drain, 1)
	if !p.Done || p.Finished != 12 || len(m.configs[TopicResource("t")]) > 0 || !maps.Equal(m.configs[clusterDefault], map[string]string{rateKeys[0]: "7"}) {
		t.Errorf("progress %+v, configs %v", p, m.configs)
	}
}

func TestAMoveThatDoesNotCatchUpIsReported(t *testing.T) {
	m := newModel(t, 1)
	mover, p := New(m), &m.cluster.Partitions[0]
	if progress := m.steps(mover, drain, 20); len(progress.Waiting) > 0 {
		t.Errorf("too early: %v", progress.Waiting)
	}
	p.Size, p.Logs = 5000, []balance.Log{{Broker: p.Adding[0], Size: 3000}}
	if progress := m.steps(mover, drain, 20); len(progress.Waiting) != 1 || !strings.Contains(progress.Waiting[0], "t-0 is not catching up") {
		t.Errorf(`reasons to wait = %v, want only "t-0 is not catching up"`, progress.Waiting)
	}
	p.Logs[0].Size = 4500
	if progress := m.steps(mover, drain, 1); len(progress.Waiting) > 0 || progress.SecondsLeft < 1 {
		t.Errorf("progress = %+v, want no reason to wait, and an estimate", progress)
	}
}

func TestAMoveToADeadBrokerIsRedirectedOnceThatIsRemoved(t *testing.T) {
	m := newModel(t, 1)
	mover, p := New(m), &m.cluster.Partitions[0]
	m.steps(mover, drain, 2)
	m.cluster.Brokers[1].Alive = false
	if progress := m.steps(mover, drain, 10); !slices.Equal(p.Adding, []int32{1}) || len(progress.Waiting) != 1 {
		t.Errorf("adding %v, waiting %v", p.Adding, progress.Waiting)
	}
	m.steps(mover, Intent{Goal: balance.Goal{Remove: []int32{0, 1}}, Throttle: 100}, 5)
	if !slices.Equal(p.Replicas, []int32{2}) {
		t.Errorf("target replicas = %v, want [2]", p.Replicas)
	}
}

func TestCancelLeavesOtherReassignmentsAlone(t *testing.T) {
	m := newModel(t, 2)
	theirs, ours := &m.cluster.Partitions[0], &m.cluster.Partitions[1]
	theirs.Replicas, theirs.Adding, theirs.Removing = []int32{2}, []int32{2}, []int32{0}
	m.steps(New(m), drain, 2)
	started := ours.Reassigning()
	p := m.steps(New(m), Intent{Cancel: true, Throttle: 100}, 2)
	if !started || !p.Done || ours.Reassigning() || !theirs.Reassigning() || len(m.configs[clusterDefault]) > 0 {
		t.Errorf("progress %+v, partitions %+v, configs %v", p, m.cluster.Partitions, m.configs)
	}
}

func TestAStalledMoveDoesNotHoldBackOthers(t *testing.T) {
	m := newModel(t, 2)
	mover, late := New(m), &m.cluster.Partitions[1]
	late.Leader = -1
	m.steps(mover, drain, 3)
	late.Leader = 0
	if p := m.steps(mover, drain, 35); !late.Reassigning() || p.Moving != 2 {
		t.Errorf("progress %+v, partition %+v", p, late)
	}
}

func TestCancelFindsWhatACommandLeftAfterTheFirstStep(t *testing.T) {
	m := newModel(t, 1)
	controller := New(m)
	m.steps(controller, Intent{}, 1)
	m.steps(New(m), drain, 2)
	p := m.steps(controller, Intent{Cancel: true, Throttle: 100}, 2)
	if !p.Done || m.cluster.Partitions[0].Reassigning() || len(m.configs[clusterDefault])+len(m.configs[TopicResource("t")]) > 0 {
		t.Errorf("progress %+v, partitions %+v, configs %v", p, m.cluster.Partitions, m.configs)
	}
}

func TestTheThrottleIsNotBlamedForOtherStalls(t *testing.T) {
	m := newModel(t, 1)
	mover, p := New(m), &m.cluster.Partitions[0]
	expect := func(text string) {
		t.Helper()
		if progress := m.steps(mover, drain, 40); len(progress.Waiting) != 1 || !strings.Contains(progress.Waiting[0], text) {
			t.Errorf("reasons to wait = %v, want only %q", progress.Waiting, text)
		}
	}
	m.steps(mover, drain, 2)
	p.Offline = p.Adding
	expect("log directory on broker 1 is offline")
	p.Offline, p.Adding, p.ISR = nil, nil, []int32{0, 1}
	expect("the removal of replicas of t-0 has not finished")
}
