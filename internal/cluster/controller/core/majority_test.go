package core

import (
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
)

func TestElectionAmongAMajority(t *testing.T) {
	const state = `set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":-1,"leader_epoch":10,`
	const (
		all         = state + `"isr":[3],"unverified_replicas":[1,2],"former_isr":[1,2,3]}`
		oneWasStale = state + `"isr":[3],"unverified_replicas":[1,2],"former_isr":[2,3]}`
		unknown     = state + `"isr":[3],"unverified_replicas":[1,2]}`

		lossless     = state + `"isr":[3],"unverified_replicas":[1,2],"lossless_replicas":[1,2],`
		onlyLossless = lossless + `"former_isr":[1,2,3]}`
		fsynced      = lossless + `"former_isr":[1,2,3],"fsynced_replicas":[1,2]}`
		oneFsynced   = lossless + `"former_isr":[1,2,3],"fsynced_replicas":[2]}`
		staleFsynced = lossless + `"former_isr":[2,3],"fsynced_replicas":[1,2]}`
	)
	ours := map[int32]wire.LogEnd{1: {Offset: 10}, 2: {Offset: 20}, 3: {Offset: 30}}
	for name, tc := range map[string]struct {
		unset  bool
		logs   map[int32]wire.LogEnd
		script []string
		waited time.Duration
		leader int32
	}{
		"the longer log leads":        {false, ours, []string{all, "up 1", "up 2"}, time.Minute, 2},
		"not before the time":         {false, ours, []string{all, "up 1", "up 2"}, 59 * time.Second, -1},
		"not without the setting":     {true, ours, []string{all, "up 1", "up 2"}, time.Hour, -1},
		"not with a minority":         {false, ours, []string{all, "up 1"}, time.Hour, -1},
		"not with a stale replica":    {false, ours, []string{oneWasStale, "up 1", "up 2"}, time.Hour, -1},
		"not if the ISR is unknown":   {false, ours, []string{unknown, "up 1", "up 2"}, time.Hour, -1},
		"not with a replica on Kafka": {false, map[int32]wire.LogEnd{1: {Offset: 10}}, []string{all, "up 1", "up 2"}, time.Hour, -1},
		"a new controller elects too": {false, ours, []string{all, "up 1", "up 2", "failover"}, time.Minute, 2},

		"at once if both fsynced":         {false, ours, []string{fsynced, "up 1", "up 2"}, 0, 2},
		"the same without the setting":    {true, ours, []string{fsynced, "up 1", "up 2"}, 0, 2},
		"not with one of them back":       {false, ours, []string{fsynced, "up 1"}, 0, -1},
		"not if only one fsynced":         {false, ours, []string{oneFsynced, "up 1", "up 2"}, 0, -1},
		"not if one was out of sync":      {false, ours, []string{staleFsynced, "up 1", "up 2"}, 0, -1},
		"not if they are merely lossless": {false, ours, []string{onlyLossless, "up 1", "up 2"}, 0, -1},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, []string{"1,2,3,4"})
			if wait := time.Minute; !tc.unset {
				w.cfg.MajorityWait = &wait
				w.m = New(w.cfg)
			}
			w.logs = tc.logs
			script := slices.Concat([]string{"elect", "create t 1,2,3", "down 3", "down 2", "down 1"}, tc.script)
			for _, line := range script {
				t.Logf("%s\n%s", line, command(t, &w, line))
			}
			w.now = w.now.Add(tc.waited)
			command(t, &w, "timers")
			s := w.state(t)
			if s.Leader != tc.leader || s.Leader >= 0 && len(s.FormerISR)+len(s.Fsynced) > 0 || len(w.problems) > 0 {
				t.Errorf("state %+v, want leader %d; problems: %v", s, tc.leader, w.problems)
			}
			if waits := w.m.ElectionWaits(); (len(waits) > 0) != (tc.leader < 0) {
				t.Errorf("election waits = %+v, want some: %t", waits, tc.leader < 0)
			}
		})
	}
}

func TestControllerRecordsTheISROfAPartitionThatLosesItsLeader(t *testing.T) {
	w := cluster(t, []string{"1,2,3,4"})
	wait := time.Minute
	w.m.cfg.MajorityWait = &wait
	for _, line := range []string{"elect", "create t 1,2,3", "down 3"} {
		command(t, &w, line)
	}
	w.down(1)
	w.down(2)
	w.settle()
	if s := w.state(t); !sameSet(s.FormerISR, []int32{1, 2}) {
		t.Errorf("state %+v, want brokers 1 and 2 as the former ISR", s)
	}
}
