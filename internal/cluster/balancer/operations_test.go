package balancer

import (
	"fmt"
	"slices"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"
)

// operations are what an operator does in a month. Each checks its result against the world, and
// leaves as many brokers as it found.
var operations = []func(*month){
	emptyADisk, relieveADisk, replaceAnEmptyTopic, cancelOneOfTwoRemovals, recreateATopicDuringARemoval, replaceADeadBroker,
}

var rebalance = mover.Intent{Goal: balance.Goal{Balance: true, EmptyCordoned: true}, ElectAll: true}

func decommission(b *broker) mover.Intent {
	return mover.Intent{Goal: balance.Goal{Remove: []int32{b.id}}}
}

func (m *month) setCordon(b *broker, value string) {
	m.must(m.SetConfig(m.t.Context(), mover.BrokerResource(b.id), map[string]string{mover.CordonKey: value}))
}

func (m *month) wantCordon(b *broker, want string) {
	m.t.Helper()
	if got := m.cordonOf(b); got != want {
		m.t.Fatalf("cordon of broker %d = %q, want %q", b.id, got, want)
	}
}

// fill lets another program take a disk to a percentage.
func (m *month) fill(d *disk, percent int64) (free func()) {
	_, bytes := m.logsOn(d)
	d.other = max(0, diskBytes*percent/100-bytes)
	return func() { d.other = 0 }
}

func (m *month) turnOff(b *broker) {
	m.t.Helper()
	if logs, _ := m.logsOn(b.disks...); logs > 0 {
		m.t.Fatalf("logs on broker %d = %d, want 0", b.id, logs)
	}
	m.brokers = slices.DeleteFunc(m.brokers, func(other *broker) bool { return other == b })
	delete(m.configs, mover.BrokerResource(b.id))
}

// runRebalance checks that a run copies about its plan, and returns its verdict.
func (m *month) runRebalance() error {
	m.t.Helper()
	plan := balance.NewPlan(m.snapshot(), rebalance.Goal)
	planned := plan.Bytes

	// The plan lists these too, and the run must make them if retention frees the space.
	for _, b := range plan.Blocked {
		if b.Goal == balance.ForCordon {
			planned += sizeOf(m.partition(wire.TopicPartition{Topic: b.Topic, Partition: b.Partition}).segments)
		}
	}

	before := m.copied
	err := m.await(m.interrupt(m.submit(rebalance)))

	copied := m.copied - before
	m.t.Logf("a rebalance copied %.2f times its plan", float64(copied)/float64(max(planned, 1)))
	if copied > planned*3/2 {
		m.t.Fatalf("copied = %s, want at most 1.5 times the plan's %s", prose.Bytes(copied), prose.Bytes(planned))
	}
	return err
}

func emptyADisk(m *month) {
	d := pick(m, pick(m, m.brokers).disks)
	m.setCordon(d.broker, d.path)
	defer m.setCordon(d.broker, "")

	percent := pick(m, []int64{0, 76, 94})
	for _, b := range m.brokers {
		for _, other := range b.disks {
			defer m.fill(other, percent)()
		}
	}

	err := m.runRebalance()
	logs, _ := m.logsOn(d)
	if logs > 0 && (err == nil || percent < 94) {
		m.t.Fatalf("logs on the cordoned %s = %d, want 0; disks are %d%% full, verdict = %v", d.path, logs, percent, err)
	}
	if logs == 0 {
		m.must(err)
	}
}

func relieveADisk(m *month) {
	d := pick(m, pick(m, m.brokers).disks)
	defer m.fill(d, 82)()
	m.must(m.runRebalance())

	if _, bytes := m.logsOn(d); bytes > 0 && d.other+bytes > diskBytes*81/100 {
		m.t.Fatalf("%s is %d%% full, want 80%%", d.path, (d.other+bytes)*100/diskBytes)
	}
}

func replaceAnEmptyTopic(m *month) {
	name := fmt.Sprint("empty", m.rng.IntN(5))
	m.deleteTopic(name)
	m.settle()
	m.createTopic(&topic{name: name}, 1+m.rng.IntN(3), 2, 0)
}

func cancelOneOfTwoRemovals(m *month) {
	leaves := pick(m, m.brokers)
	stays := m.addBroker()
	m.must(m.runRebalance())

	earlier := pick(m, []string{"", stays.disks[0].path})
	m.setCordon(stays, earlier)
	m.submit(decommission(leaves))
	m.interrupt(m.submit(decommission(stays)))

	cancel := decommission(stays)
	cancel.Cancel = true
	m.must(m.await(m.interrupt(m.submit(cancel))))
	m.wantCordon(stays, earlier)
	m.wantCordon(leaves, "*")

	m.must(m.await(decommission(leaves)))
	m.settle()
	if logs, _ := m.logsOn(stays.disks...); logs == 0 {
		m.t.Fatalf("logs on broker %d = 0, want some: its removal was canceled", stays.id)
	}
	m.turnOff(leaves)
	m.setCordon(stays, "")
}

func recreateATopicDuringARemoval(m *month) {
	m.must(m.runRebalance())
	b := pick(m, m.brokers)
	removal := m.submit(decommission(b))

	t := m.createTopic(&topic{name: "orders"}, 2, 3, 0)
	t.factors = []int{3, 1}
	lower := m.submit(mover.Intent{Goal: balance.Goal{Factors: map[string]int{t.name: 1}}})
	if m.rng.IntN(2) == 0 {
		m.must(m.await(lower))
		if logs, _ := m.logsOn(b.disks...); logs == 0 {
			m.t.Fatalf("logs on broker %d = 0, want some: a change of an empty topic has waited for its removal", b.id)
		}
	}

	// Each step checks the new topic's replication factor.
	m.deleteTopic(t.name)
	m.createTopic(&topic{name: t.name}, 2, 3, 0)
	m.step()
	m.interrupt(removal)

	m.submit(removal) // which may have finished, and would then keep its cordon
	m.must(m.await(m.submit(mover.Intent{Cancel: true})))
	m.wantCordon(b, "")
	m.deleteTopic(t.name)
}

func replaceADeadBroker(m *month) {
	dead := pick(m, m.brokers)
	dead.down = true
	m.addBroker()

	if !m.auto {
		m.must(m.await(m.interrupt(m.submit(decommission(dead)))))
	}
	m.settle()
	m.turnOff(dead)
}
