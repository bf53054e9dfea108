package core

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

func TestElectionSkipsSupersededEpochs(t *testing.T) {
	type logs = map[int32]wire.LogEnd // a broker without an entry stays down
	type evidence = map[int32]map[uint32][]byte
	// log takes pairs of an epoch and its end offset.
	log := func(pairs ...int64) (e wire.LogEnd) {
		for ; len(pairs) > 0; pairs = pairs[2:] {
			e.Epochs = append(e.Epochs, wire.EpochStart{Epoch: int32(pairs[0]), Offset: e.Offset})
			e.Epoch, e.Offset = int32(pairs[0]), pairs[1]
		}
		return e
	}
	covers := func(epoch int32) evidence {
		return evidence{2: {wire.CoveredTag: wire.EncodeCovered([]wire.Cover{{Broker: 3, LeaderEpoch: epoch}})}}
	}
	fences := evidence{
		1: {wire.FetchFenceTag: wire.EncodeFetchFences([]wire.FetchFence{{Broker: 3, LeaderEpoch: 2}})},
		2: {wire.FetchFenceTag: wire.EncodeFetchFences([]wire.FetchFence{{Broker: 3, LeaderEpoch: 2, Covered: true}})},
	}
	// commits has replica 3 report a high watermark, and replica 2 whether it doubts its last epoch.
	commits := func(hw int64, doubts bool) evidence {
		return evidence{2: {wire.CommittedTag: wire.Committed{DoubtsEpoch: doubts}.Encode()}, 3: {wire.CommittedTag: wire.Committed{HighWatermark: hw}.Encode()}}
	}
	lost, brief, committed := wire.LogEnd{Epoch: -1, Lost: true}, log(1, 10, 2, 30), log(1, 20)
	saved := string(znode.EncodeLineage(wire.UUID{}, committed.Lineage(4)))
	for name, tc := range map[string]struct {
		lineage  string
		logs     logs
		evidence evidence
		leader   int32
	}{
		"without a lineage the latest epoch wins":  {"", logs{1: lost, 2: brief, 3: committed}, nil, 2},
		"a superseded epoch does not count":        {saved, logs{1: lost, 2: brief, 3: committed}, nil, 3},
		"nor do several":                           {saved, logs{1: lost, 2: log(1, 10, 2, 25, 3, 30), 3: committed}, nil, 3},
		"nor does a log of nothing else":           {saved, logs{1: lost, 2: log(2, 30), 3: log(1, 1)}, nil, 3},
		"part of the committed log is enough":      {saved, logs{1: log(1, 11), 2: brief, 3: log(1, 5)}, nil, 1},
		"the records before a superseded epoch do": {saved, logs{1: log(1, 8), 2: brief, 3: log(1, 5)}, nil, 2},
		"a superseded epoch breaks a tie":          {saved, logs{1: log(1, 10), 2: brief, 3: lost}, nil, 2},
		"the leader's own epoch counts":            {saved, logs{1: committed, 2: brief, 3: log(1, 20, 4, 21)}, nil, 3},
		"a report of an older release counts":      {saved, logs{1: lost, 2: {Epoch: 2, Offset: 30}, 3: committed}, nil, 2},
		"a malformed lineage is ignored":           {"{", logs{1: lost, 2: brief, 3: committed}, nil, 2},
		"so is one of an epoch that has not begun": {string(znode.EncodeLineage(wire.UUID{}, committed.Lineage(64))), logs{1: lost, 2: brief, 3: committed}, nil, 2},
		"so is one of another topic":               {string(znode.EncodeLineage(wire.NewUUID(), committed.Lineage(4))), logs{1: lost, 2: brief, 3: committed}, nil, 2},

		"committed records refute a doubted epoch": {"", logs{1: lost, 2: log(1, 10, 2, 11), 3: committed}, commits(11, true), 3},
		"also that of a log's only batch":          {"", logs{1: lost, 2: log(2, 3), 3: committed}, commits(20, true), 3},
		"uncommitted records do not":               {"", logs{1: lost, 2: log(1, 10, 2, 11), 3: committed}, commits(10, true), 2},
		"an undoubted epoch stands":                {"", logs{1: lost, 2: log(1, 10, 2, 11), 3: committed}, commits(20, false), 2},

		"a superseded leader bounds no absent replica": {saved, logs{1: log(1, 5), 2: log(1, 10)}, covers(2), -1},
		"nor does its fence":                           {saved, logs{1: log(1, 5), 2: log(1, 10)}, fences, -1},
		"nor does a superseded log":                    {saved, logs{1: lost, 2: brief}, covers(1), -1},
		"unless the committed log is reported":         {saved, logs{1: committed, 2: brief}, covers(2), 1},
		"the bound of a leader in the lineage holds":   {saved, logs{1: lost, 2: log(1, 10)}, covers(1), 2},
		"a fence holds without a lineage":              {"", logs{1: log(1, 5), 2: log(1, 10)}, fences, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, []string{"1,2,3,4"})
			for _, line := range []string{"elect", "create t 1,2,3", "down 3", "down 2", "down 1"} {
				command(t, &w, line)
			}
			w.logs, w.evidence = tc.logs, tc.evidence
			w.set(znode.PartitionPath("t", 0), tc.lineage)
			w.set(znode.StatePath("t", 0), `{"controller_epoch":1,"leader":-1,"leader_epoch":10,"isr":[1],"unverified_replicas":[1]}`)
			for _, id := range sortedKeys(tc.logs) {
				w.up(id)
				w.settle()
			}
			if s := w.state(t); s.Leader != tc.leader || len(w.problems) > 0 {
				t.Errorf("state %+v, want leader %d; problems: %v", s, tc.leader, w.problems)
			}
		})
	}
}
