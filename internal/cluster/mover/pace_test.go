package mover

import (
	"context"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"barnabas/internal/cluster/balance"
)

func (m *model) Reassignments(context.Context) (list []Ongoing, _ error) {
	for _, p := range m.cluster.Partitions {
		if p.Reassigning() {
			list = append(list, Ongoing{p.TopicPartition, slices.Concat(p.Replicas, p.Removing), p.Adding, p.Removing})
		}
	}
	return list, nil
}

// report lets a broker report logs of this size for some partitions.
func report(partitions []balance.Partition, broker int32, size int64) {
	for i := range partitions {
		partitions[i].Size = size
		partitions[i].Logs = []balance.Log{{Broker: broker, Size: size}}
	}
}

// finish ends the moves of some partitions.
func finish(partitions []balance.Partition) {
	for i := range partitions {
		p := &partitions[i]
		p.Adding, p.Removing, p.ISR, p.Leader = nil, nil, p.Replicas, p.Replicas[0]
	}
}

func TestOnlyReplicasThatAreKnownToBeSmallExceedTheLimit(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func([]balance.Partition)
		want    int
	}{
		"small":             {func(all []balance.Partition) { report(all, 0, minSmallSize) }, mostSmallCopies},
		"large":             {func(all []balance.Partition) { report(all, 0, minSmallSize+1) }, movesPerBroker},
		"unreported":        {func([]balance.Partition) {}, movesPerBroker},
		"not by the leader": {func(all []balance.Partition) { report(all, 1, 0) }, movesPerBroker},
		"large, then small": {func(all []balance.Partition) { report(all[20:], 0, 0) }, movesPerBroker + mostSmallCopies},
		"small, then large": {func(all []balance.Partition) { report(all[:280], 0, 0) }, movesPerBroker + mostSmallCopies},
	} {
		m := newModel(t, 300)
		c.prepare(m.cluster.Partitions)
		if got := m.steps(New(m), drain, 4).Moving; got != c.want {
			t.Errorf("%s: moves in flight = %d, want %d", name, got, c.want)
		}
	}
}

func TestTheThrottleDecidesWhichReplicasAreSmall(t *testing.T) {
	for name, c := range map[string]struct {
		requested          int64
		ofSender, ofOthers [2]int64 // as a leader and as a follower
		ofCluster          map[string]string
		small              int64
	}{
		"a low rate":             {requested: 1, small: 32 << 10},
		"2 MB/s":                 {requested: 2_000_000, small: 120_000},
		"the default":            {requested: DefaultThrottle, small: 1 << 20},
		"the highest rate":       {requested: math.MaxInt64, small: 1 << 20},
		"the operator's default": {requested: DefaultThrottle, ofCluster: map[string]string{followerRateKey: "1000000"}, small: 60_000},
		"one higher default":     {requested: 1, ofCluster: map[string]string{leaderRateKey: "5000000"}, small: 32 << 10},
		"two higher defaults":    {requested: 1, ofCluster: map[string]string{leaderRateKey: "5000000", followerRateKey: "6000000"}, small: 300_000},
		"the sender's rate":      {requested: DefaultThrottle, ofSender: [2]int64{3_000_000, 0}, small: 180_000},
		"the receiver's rate":    {requested: DefaultThrottle, ofOthers: [2]int64{0, 3_000_000}, small: 180_000},
		"higher rates of both":   {requested: 1, ofSender: [2]int64{5_000_000, 0}, ofOthers: [2]int64{0, 6_000_000}, small: 300_000},
		"a higher rate of one":   {requested: 1, ofSender: [2]int64{5_000_000, 0}, small: 32 << 10},
		"a replaced default":     {requested: DefaultThrottle, ofCluster: map[string]string{leaderRateKey: "1"}, ofSender: [2]int64{5_000_000, 0}, small: 300_000},
		"an earlier request":     {requested: 2_000_000, ofCluster: map[string]string{leaderRateKey: "1", marker(leaderRateKey, "1"): "true"}, small: 120_000},
		"rates that no copy has": {requested: DefaultThrottle, ofSender: [2]int64{0, 1}, ofOthers: [2]int64{1, 0}, small: 1 << 20},
	} {
		for size, want := range map[int64]int{c.small: 100, c.small + 1: movesPerBroker} {
			m := newModel(t, 100)
			report(m.cluster.Partitions, 0, size)
			for i := range m.cluster.Brokers {
				b, rates := &m.cluster.Brokers[i], c.ofOthers
				if b.ID == m.cluster.Partitions[0].Leader {
					rates = c.ofSender
				}
				b.LeaderRate, b.FollowerRate = rates[0], rates[1]
			}
			if c.ofCluster != nil {
				m.configs[clusterDefault] = maps.Clone(c.ofCluster)
			}

			if got := m.steps(New(m), Intent{Goal: drain.Goal, Throttle: c.requested}, 4).Moving; got != want {
				t.Errorf("%s: moves of %d bytes in flight = %d, want %d", name, size, got, want)
			}
		}
	}
}

func TestASmallReplicaThatGrowsCountsAsLarge(t *testing.T) {
	m := newModel(t, 30)
	mover, all := New(m), m.cluster.Partitions
	report(all[:10], 0, 0)
	if got := m.steps(mover, drain, 2).Moving; got != 18 {
		t.Fatalf("moves in flight = %d, want 10 small and 8 large", got)
	}

	report(all[:5], 0, minSmallSize+1)
	finish(all[10:18])
	if got := m.steps(mover, drain, 2).Moving; got != 13 {
		t.Errorf("moves in flight = %d, want 5 small, 5 that grew and 3 large", got)
	}

	report(all[:10], 0, minSmallSize+1)
	report(all[21:], 0, 0)
	if got := m.steps(mover, drain, 2).Moving; got != 13 {
		t.Errorf("moves in flight above the limit = %d, want still 13", got)
	}
}

func TestSmallMovesToADeadBrokerDoNotHoldBackOthers(t *testing.T) {
	m := newModel(t, 1000)
	mover := New(m)
	report(m.cluster.Partitions, 0, 0)
	m.steps(mover, drain, 2)

	m.cluster.Brokers[1].Alive = false
	if got := m.steps(mover, drain, 1).Moving; got <= mostSmallCopies {
		t.Errorf("moves in flight = %d, want more than %d", got, mostSmallCopies)
	}
}

func TestASnapshotWaitsOnlyForSmallMovesAndNotForLong(t *testing.T) {
	m := newModel(t, 300)
	mover, all := New(m), m.cluster.Partitions
	expect := func(when string, after time.Duration, want bool) {
		t.Helper()
		if got := mover.Busy(t.Context(), m.now.Add(after)); got != want {
			t.Errorf("busy %s = %v, want %v", when, got, want)
		}
	}
	report(all, 0, 0)

	m.steps(mover, drain, 1)
	expect("with only a plan", 0, false)
	m.steps(mover, drain, 1)
	expect("with small moves", time.Second, true)
	expect("after a long time", longestBusy, false)
	finish(all[:mostSmallCopies/2])
	expect("once half have ended", time.Second, false)

	if got := mover.Finished(); got != 0 {
		t.Errorf("moves finished without a snapshot = %d, want 0", got)
	}

	m.steps(mover, drain, 1)
	finish(all[:299])
	expect("with the last move", time.Second, true)
	report(all[299:], 0, minSmallSize+1)
	m.steps(mover, drain, 1)
	expect("with a large move", time.Second, false)
}
