package core

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/cluster/health"
	"barnabas/internal/zk/znode"
)

// report gives the machine a view: "1>3" is an accusation, "slow:2", "full:2" and "hung:2"
// describe a disk, and "eio:2" is an error in partition t-0.
func (w *world) report(findings string) {
	view := health.View{}
	for id, b := range w.brokers {
		h := znode.Health{Epoch: b.epoch}
		has := func(format string, args ...any) bool { return strings.Contains(findings, fmt.Sprintf(format, args...)) }
		for other, o := range w.brokers {
			if has("%d>%d", id, other) {
				h.Unreachable = append(h.Unreachable, znode.Unreachable{Broker: other, Epoch: o.epoch, Reason: "silent"})
			}
		}
		h.DiskSlow, h.DiskFull = has("slow:%d", id) || has("hung:%d", id), has("full:%d", id)
		if has("hung:%d", id) {
			h.DiskFault = "hung"
		}
		if has("eio:%d", id) {
			h.Failed = map[string]string{"t-0": "EIO"}
		}
		view[id] = h
	}
	w.step(HealthChanged{view})
	w.settle()
}

func TestLeaderDoesNotYieldToASuspect(t *testing.T) {
	w := cluster(t, []string{"1,2,3,4"})
	command(t, &w, "elect")
	command(t, &w, "create t 2,4")
	w.report("1>4 3>4")
	p := w.m.topics["t"].partitions[0]
	w.m.unwind() // the idle coroutine makes way for one that runs only this
	w.m.start(func(m *Machine) { m.leadershipYielded(2, map[*partition]string{p: "its disk is full"}) })
	if !w.m.Idle() {
		t.Error("the controller is writing a new state")
	}
}

func TestSuspects(t *testing.T) {
	const dead = "report 1>4 2>4 3>4"
	for _, c := range []struct{ name, script, want string }{
		{"a leader hands over", "create t 4,2,3;" + dead, "2 [2 3]"},
		{"a follower leaves", "create t 2,4,3;" + dead, "2 [2 3]"},
		{"a follower that its leader hears stays", "create t 2,4,3; report 1>4 3>4", "2 [2 4 3]"},
		{"the last in-sync replica keeps leading", "create t 4,2; isr t-0 4;" + dead, "4 [4]"},
		{"no handover between suspects", "create t 4,2; report 1>4 3>4 hung:2", "4 [4 2]"},
		{"no handover beyond the controller's reach", "create t 4,2; report 2>4 3>4 1>2", "4 [4 2]"},
		{"a new topic avoids a suspect", dead + "; create t 4,2,3", "2 [2 3]"},
		{"an election passes over a suspect", "create t 2,4,3; report 1>4 3>4; down 2", "3 [3]"},
		{"a suspect is better than no leader", "create t 2,4; report 1>4 3>4; down 2", "4 [4]"},
		{"a shutdown passes over a suspect", "create t 2,4,3; report 1>4 3>4; shutdown 2", "3 [3]"},
		{"a suspect is not preferred", "create t 4,2; report 1>4 3>4; isr t-0 2,4; preferred t-0", "2 [2 4]"},
		{"a late expansion is rejected", "create t 2,4,3;" + dead + "; isr t-0 2,3,4", "2 [2 3]"},
		{"a restart ends suspicion", "create t 2,4;" + dead + "; bounce 4; isr t-0 2,4", "2 [2 4]"},
		{"a failing leader hands over and stays out", "create t 4,2; report eio:4; isr t-0 2,4", "2 [2]"},
		{"a hung follower leaves", "create t 2,4; report hung:4", "2 [2]"},
		{"a stall of most disks moves nothing", "create t 4,2,3; report hung:4 hung:1 slow:3", "4 [4 2 3]"},
		{"a full follower leaves", "create t 2,4; report full:4", "2 [2]"},
		{"disks that all fill move nothing", "create t 2,4; report full:4 full:2", "2 [2 4]"},
		{"disks that all stall move nothing", "create t 4,2,3; report hung:4 slow:2 slow:3", "4 [4 2 3]"},
		{"leadership returns", "create t 4,2;" + dead + "; report; isr t-0 2,4; tick 5s", "4 [2 4]"},
		{"not at once to a flapping broker", "create t 4,2;" + dead + "; report;" + dead + "; report; isr t-0 2,4; tick 29s", "2 [2 4]"},
		{"but after the backoff", "create t 4,2;" + dead + "; report;" + dead + "; report; isr t-0 2,4; tick 30s", "4 [2 4]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := cluster(t, []string{"1,2,3,4", "rebalance"})
			for line := range strings.SplitSeq("elect;"+c.script, ";") {
				if findings, ok := strings.CutPrefix(strings.TrimSpace(line), "report"); ok {
					w.report(findings)
				} else {
					command(t, &w, line)
				}
			}
			s, _ := znode.DecodePartitionState([]byte(w.tree[znode.StatePath("t", 0)].data))
			if got := fmt.Sprint(s.Leader, s.ISR); got != c.want || len(w.problems) > 0 {
				t.Errorf("leader and ISR are %s, want %s; problems: %v", got, c.want, w.problems)
			}
		})
	}
}
