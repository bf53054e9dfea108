package core

import (
	"slices"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (w *world) state(t *testing.T) znode.PartitionState {
	s, err := znode.DecodePartitionState([]byte(w.tree[znode.StatePath("t", 0)].data))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestElectionWithoutACompleteISR(t *testing.T) {
	type logs = map[int32]wire.LogEnd // a broker without an entry is Kafka
	end := func(epoch int32, offset int64) wire.LogEnd { return wire.LogEnd{Epoch: epoch, Offset: offset} }
	lost := wire.LogEnd{Epoch: -1, Lost: true}
	usual := logs{1: lost, 2: end(0, 10), 3: end(0, 20)}
	const (
		set    = `set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":-1,"leader_epoch":`
		mark   = set + `10,"isr":[1],"unverified_replicas":[1]}`
		remark = set + `11,"isr":[1],"unverified_replicas":[1,3]}`
		left   = set + `10,"isr":[2,3],"unverified_replicas":[1]}`
		allow  = `set /config/topics/t {"version":1,"config":{"unclean.leader.election.enable":"TRUE"}}`
	)
	all := []string{mark, "up 1", "up 2", "up 3"}
	for name, tc := range map[string]struct {
		logs   logs
		script []string
		leader int32
	}{
		"the longest log wins":                   {usual, all, 3},
		"the latest epoch beats the longest log": {logs{1: end(1, 5), 2: end(2, 10), 3: end(1, 20)}, all, 2},
		"an epoch that has not begun is ignored": {logs{1: end(1, 20), 2: end(64, 10), 3: end(1, 5)}, all, 1},
		"a log emptied by retention can win":     {logs{1: lost, 2: end(2, 10), 3: end(-1, 20)}, all, 3},
		"an absent replica is awaited":           {usual, []string{mark, "up 1", "up 2"}, -1},
		"a new controller waits too":             {usual, []string{mark, "up 1", "up 2", "failover"}, -1},
		"a new controller asks again":            {usual, []string{mark, "up 1", "up 2", "failover", "up 3"}, 3},
		"a report dies with its broker":          {usual, []string{mark, "up 1", "up 3", "down 3", "up 2"}, -1},
		"a second mark voids earlier reports":    {usual, []string{mark, "up 1", "up 3", "hold 3", remark, "up 2"}, -1},
		"a preferred election does not override": {usual, []string{mark, "up 1", "preferred t-0"}, -1},
		"a reassignment deletes no candidate":    {usual, []string{mark, "up 1", "reassign t-0 1", "up 2", "up 3"}, 3},
		"nor does it give up a dead one":         {logs{1: end(0, 5), 2: end(0, 10)}, []string{mark, "up 1", "up 2", "reassign t-0 1,2"}, -1},
		"a requested unclean election overrides": {usual, []string{mark, "up 1", "up 2", "unclean t-0"}, 2},
		"a configured one awaits live replicas":  {usual, []string{mark, "up 1", "up 2", allow, "failover"}, 2},
		"any intact ISR member can lead":         {usual, []string{left, "up 1", "failover", "up 2"}, 2},
		"an erased mark is restored":             {usual, []string{"up 2", "up 3", "up 1"}, 3},
		"beside Kafka the last ISR member leads": {logs{1: end(0, 5)}, []string{mark, "up 1", "up 2"}, 1},
		"beside Kafka a lost log does not":       {logs{1: lost}, all, -1},
		"an unclean election skips a lost log":   {logs{1: lost}, []string{mark, "up 1", "up 2", "unclean t-0"}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, []string{"1,2,3,4"})
			for _, line := range []string{"elect", "create t 1,2,3", "down 3", "down 2", "down 1"} {
				command(t, &w, line)
			}
			w.logs = tc.logs
			for _, line := range tc.script {
				t.Logf("%s\n%s", line, command(t, &w, line))
			}
			if s := w.state(t); s.Leader != tc.leader || (s.Leader < 0) != (len(s.Unverified) > 0) || len(w.problems) > 0 {
				t.Errorf("state %+v, want leader %d; problems: %v", s, tc.leader, w.problems)
			}
		})
	}
}

func TestALeaderIsCalledCompleteOnlyIfItHasTheWholeLogOfAFsyncedReplica(t *testing.T) {
	type epochs = []wire.EpochStart
	const (
		state   = `set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":-1,"leader_epoch":10,"isr":[1],"unverified_replicas":[1],`
		fsynced = state + `"former_isr":[1],"lossless_replicas":[1],"fsynced_replicas":[1]}`
		cached  = state + `"former_isr":[1],"lossless_replicas":[1]}`
	)
	short := wire.LogEnd{Epoch: 1, Offset: 10, Epochs: epochs{{Epoch: 1}}}
	longer := wire.LogEnd{Epoch: 1, Offset: 12, Epochs: epochs{{Epoch: 1}}}
	for name, tc := range map[string]struct {
		state    string
		elected  wire.LogEnd
		complete bool
	}{
		"it continues the epoch":      {fsynced, longer, true},
		"it continues in a later one": {fsynced, wire.LogEnd{Epoch: 2, Offset: 12, Epochs: epochs{{Epoch: 1}, {Epoch: 2, Offset: 10}}}, true},
		"it diverges":                 {fsynced, wire.LogEnd{Epoch: 2, Offset: 12, Epochs: epochs{{Epoch: 1}, {Epoch: 2, Offset: 9}}}, false},
		"it is shorter":               {fsynced, wire.LogEnd{Epoch: 2, Offset: 9, Epochs: epochs{{Epoch: 1}, {Epoch: 2, Offset: 8}}}, false},
		"its epochs are unknown":      {fsynced, wire.LogEnd{Epoch: 1, Offset: 12}, false},
		"no replica has fsynced":      {cached, longer, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, []string{"1,2,3,4"})
			w.logs = map[int32]wire.LogEnd{1: short, 2: short, 3: tc.elected}
			for _, line := range []string{"elect", "create t 1,2,3", "down 3", "down 2", "down 1", tc.state, "up 1", "up 2", "up 3"} {
				command(t, &w, line)
			}

			p := w.m.partition(wire.TopicPartition{Topic: "t"})
			told := w.m.leaderAndISRTopic(batch{}, 3, []*partition{p}).PartitionStates[0]
			if complete := wire.HasTag(&told.UnknownTags, wire.CompleteTag); told.Leader != 3 || complete != tc.complete {
				t.Errorf("leader = %d, complete = %t; want 3 and %t", told.Leader, complete, tc.complete)
			}
		})
	}
}

func TestFailedPreferredElectionKeepsTheReasonForBeingOffline(t *testing.T) {
	w := cluster(t, []string{"1,2,3"})
	for _, line := range []string{"elect", "create t 1,2", "down 1", "down 2"} {
		command(t, &w, line)
	}
	before := command(t, &w, "why t")
	command(t, &w, "preferred t-0")
	if after := command(t, &w, "why t"); after != before {
		t.Errorf("the reason changed from\n%s\nto\n%s", before, after)
	}
}

func TestMalformedTopicConfigForbidsUncleanElection(t *testing.T) {
	w := cluster(t, []string{"1,2", "unclean"})
	for _, line := range []string{"elect", "create t 2,1", "isr t-0 2", `set /config/topics/t {"config":`, "down 2"} {
		command(t, &w, line)
	}
	if s := w.state(t); s.Leader != znode.NoLeader {
		t.Errorf("state %+v, want no leader", s)
	}
}

// The leader saw broker 2 catch up, but its request arrives only after broker 2
// has come back with an empty disk (KIP-903).
func TestISRExpansionFromBeforeALossIsFenced(t *testing.T) {
	for _, failover := range []bool{false, true} {
		w := cluster(t, []string{"1,2"})
		for _, line := range []string{"elect", "create t 1,2", "down 2", "hold 1"} {
			command(t, &w, line)
		}
		w.up(2)
		node := w.tree[znode.BrokerPath(2)]
		node.data = `{"unverified":true,` + node.data[1:]
		if failover {
			w.failover()
		}
		w.settle()
		if command(t, &w, "isr t-0 1,2"); slices.Contains(w.state(t).ISR, 2) {
			t.Errorf("failover %t: the stale request was accepted", failover)
		}
		command(t, &w, "release 1")
		if command(t, &w, "isr t-0 1,2"); !slices.Contains(w.state(t).ISR, 2) {
			t.Errorf("failover %t: a request of the new leader epoch was rejected", failover)
		}
	}
}

// A follower that fetches in the old epoch makes its leader propose it just before the epoch changes.
// Kafka 2.8 can then drop its next proposal, and never makes another (KAFKA-12686).
func TestAnUnverifiedFollowerIsToldOnlyTheRaisedEpoch(t *testing.T) {
	w := cluster(t, []string{"1,2"})
	for _, line := range []string{"elect", "create t 1,2", "down 2"} {
		command(t, &w, line)
	}
	raised := w.state(t).LeaderEpoch + 1

	w.up(2)
	w.brokers[2].hold = true
	node := w.tree[znode.BrokerPath(2)]
	node.data = `{"unverified":true,` + node.data[1:]
	w.settle()

	var told []int32
	for _, send := range w.sent[2] {
		if request, ok := send.Request.(*kmsg.LeaderAndISRRequest); ok {
			told = append(told, request.TopicStates[0].PartitionStates[0].LeaderEpoch)
		}
	}
	if want := []int32{raised}; !slices.Equal(told, want) {
		t.Errorf("leader epochs sent to broker 2 = %v, want %v", told, want)
	}
}

func TestDeadBrokerLeavesAnISRThatItsLeaderExpandedUnannounced(t *testing.T) {
	w := cluster(t, []string{"1,2", "ibp=2.4"})
	const expand = `set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":1,"leader_epoch":1,"isr":[1,2]}`
	for _, line := range []string{"elect", "create t 1,2", "bounce 2", expand, "down 2"} {
		command(t, &w, line)
	}
	if s := w.state(t); slices.Contains(s.ISR, 2) {
		t.Errorf("state %+v still has broker 2 in the ISR", s)
	}
}

// The previous controller has cancelled a reassignment in the topic's znode only.
func TestFailoverRemovesUnassignedReplicasFromTheISR(t *testing.T) {
	for _, leader := range []string{"1", "3"} {
		w := cluster(t, []string{"1,2,3"})
		for _, line := range []string{"elect", "create t 1,2"} {
			command(t, &w, line)
		}
		w.tree[znode.StatePath("t", 0)].data = `{"controller_epoch":1,"leader":` + leader + `,"leader_epoch":1,"isr":[1,3]}`
		command(t, &w, "failover")
		if s := w.state(t); s.Leader != 1 || !slices.Equal(s.ISR, []int32{1}) {
			t.Errorf("leader %s: state %+v, want only broker 1", leader, s)
		}
	}
}

func TestControllerNoticesThatABrokerRemovedItselfFromAnISR(t *testing.T) {
	w := cluster(t, []string{"1,2", "ibp=2.4"})
	for _, line := range []string{"elect", "create t 1,2", "down 2"} {
		command(t, &w, line)
	}
	w.m.partition(wire.TopicPartition{Topic: "t"}).lead.ISR = []int32{1, 2} // from a late notification
	command(t, &w, `set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":1,"leader_epoch":2,"isr":[1],"unverified_replicas":[2]}`)
	w.up(2)
	node := w.tree[znode.BrokerPath(2)]
	node.data = `{"unverified":true,` + node.data[1:]
	w.settle()
	if s := w.state(t); s.LeaderEpoch != 3 || len(s.Unverified) > 0 {
		t.Errorf("state %+v, want a new leader epoch from the controller", s)
	}
}
