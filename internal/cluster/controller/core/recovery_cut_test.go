package core

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

func TestElectionAwaitsLogsThatCanRegainTruncatedRecords(t *testing.T) {
	type step struct {
		wait   string // before the report
		id     int32
		offset int64
		cut    wire.Cut
		leader int32 // after it
	}
	// The logs end at 10, 20 and 30 at first.
	for name, tc := range map[string]struct {
		cuts    [3]wire.Cut
		unclean bool
		steps   []step
	}{
		"a blocked log that no other reaches is not awaited": {cuts: [3]wire.Cut{2: wire.CutBlocked}, steps: []step{{leader: 3}}},
		"a shorter one is":                       {cuts: [3]wire.Cut{wire.CutBlocked}, steps: []step{{leader: -1}, {"0s", 1, 50, wire.CutNone, 1}}},
		"also if an unclean election is allowed": {cuts: [3]wire.Cut{wire.CutBlocked}, unclean: true, steps: []step{{leader: -1}, {"0s", 1, 50, wire.CutNone, 1}}},
		"so is the longest while it continues":   {cuts: [3]wire.Cut{2: wire.CutContinues}, steps: []step{{leader: -1}, {"0s", 3, 50, wire.CutBlocked, 3}}},
		"logs take turns":                        {cuts: [3]wire.Cut{wire.CutBlocked, 2: wire.CutBlocked}, steps: []step{{"0s", 1, 40, wire.CutBlocked, -1}, {"0s", 3, 50, wire.CutNone, -1}, {"0s", 1, 60, wire.CutNone, 1}}},
		"the wait ends without progress":         {cuts: [3]wire.Cut{wire.CutBlocked}, steps: []step{{"4s", 1, 10, wire.CutBlocked, -1}, {wait: "1s", leader: 3}}},
		"progress extends it":                    {cuts: [3]wire.Cut{wire.CutBlocked}, steps: []step{{"4s", 1, 15, wire.CutBlocked, -1}, {wait: "4s", leader: -1}, {wait: "1s", leader: 3}}},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, []string{"1,2,3,4"})
			for _, line := range []string{"elect", "create t 1,2,3", "down 3", "down 2", "down 1"} {
				command(t, &w, line)
			}
			w.logs, w.evidence = map[int32]wire.LogEnd{}, map[int32]map[uint32][]byte{}
			report := func(id int32, offset int64, cut wire.Cut) {
				w.logs[id], w.evidence[id] = wire.LogEnd{Offset: offset}, map[uint32][]byte{wire.CutTag: {byte(cut)}}
			}
			w.set(znode.StatePath("t", 0), `{"controller_epoch":1,"leader":-1,"leader_epoch":10,"isr":[1],"unverified_replicas":[1]}`)
			for i, cut := range tc.cuts {
				report(int32(i+1), int64(10*i+10), cut)
				w.up(int32(i + 1))
				w.settle()
			}
			if tc.unclean {
				w.step(UncleanElection{true})
				w.settle()
			}
			for i, s := range tc.steps {
				if s.wait != "" {
					command(t, &w, "tick "+s.wait)
					command(t, &w, "timers")
				}
				if s.id > 0 {
					report(s.id, s.offset, s.cut)
					w.create(znode.LogDirEvents+"/"+znode.LogDirEventPrefix+"000000000"+string(rune('0'+i)), string(znode.EncodeLogDirEvent(s.id)))
					w.settle()
				}
				if got := w.state(t); got.Leader != s.leader || got.RecoveryState != 0 || len(w.problems) > 0 {
					t.Fatalf("step %d: state %+v, want leader %d; problems: %v", i, got, s.leader, w.problems)
				}
			}
		})
	}
}

func TestElectionAwaitsNoRecordsThatAnotherLogHas(t *testing.T) {
	longest := wire.LogEnd{Epoch: 5, Offset: 30, Epochs: []wire.EpochStart{{Epoch: 3, Offset: 0}, {Epoch: 5, Offset: 20}}}
	for _, tc := range []struct {
		epoch  int32
		offset int64
		leader int32
	}{{5, 30, 2}, {5, 25, 2}, {3, 20, 2}, {5, 31, -1}, {3, 21, -1}, {4, 15, -1}, {6, 15, -1}, {-1, 0, -1}} {
		for _, cut := range []wire.Cut{wire.CutBlocked, wire.CutContinues} {
			w := cluster(t, []string{"1,2,3"})
			for _, line := range []string{"elect", "create t 1,2", "down 2", "down 1"} {
				command(t, &w, line)
			}
			w.logs = map[int32]wire.LogEnd{1: {Epoch: 3, Offset: 10}, 2: longest}
			w.evidence = map[int32]map[uint32][]byte{1: {wire.CutTag: cut.Encode(wire.LogEnd{Epoch: tc.epoch, Offset: tc.offset})}}
			w.set(znode.StatePath("t", 0), `{"controller_epoch":1,"leader":-1,"leader_epoch":10,"isr":[1],"unverified_replicas":[1]}`)
			for id := range int32(2) {
				w.up(id + 1)
				w.settle()
			}
			if got := w.state(t).Leader; got != tc.leader {
				t.Errorf("cut %d up to offset %d in epoch %d: leader %d, want %d", cut, tc.offset, tc.epoch, got, tc.leader)
			}
		}
	}
}

// The replica may have restored its records, or lost its source, and stopped before it reported.
func TestWaitForTruncatedRecordsEndsOnlyWithNewReports(t *testing.T) {
	for _, silent := range []string{"1", "2"} {
		w := cluster(t, []string{"1,2,3"})
		for _, line := range []string{"elect", "create t 1,2", "down 2", "down 1"} {
			command(t, &w, line)
		}
		w.logs = map[int32]wire.LogEnd{1: {Offset: 10}, 2: {Offset: 20}}
		w.evidence = map[int32]map[uint32][]byte{1: {wire.CutTag: {byte(wire.CutBlocked)}}}
		w.set(znode.StatePath("t", 0), `{"controller_epoch":1,"leader":-1,"leader_epoch":10,"isr":[1],"unverified_replicas":[1]}`)
		for id := range int32(2) {
			w.up(id + 1)
			w.settle()
		}
		for _, line := range []string{"hold " + silent, "tick 5s", "timers", "tick 1s", "timers"} {
			command(t, &w, line)
		}
		if got := w.state(t).Leader; got != znode.NoLeader {
			t.Errorf("leader %d while broker %s is silent", got, silent)
		}
		command(t, &w, "release "+silent)
		if got := w.state(t).Leader; got != 2 {
			t.Errorf("leader %d after broker %s has reported again, want 2", got, silent)
		}
	}
}
