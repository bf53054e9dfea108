package rebalance

import (
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/tool/cli"
)

func TestADrainedBrokerIsSafeToTurnOffOnlyIfNothingCanNeedIt(t *testing.T) {
	quorum := &mover.Quorum{Voters: []int32{1, 2, 3}}
	for name, c := range map[string]struct {
		broker balance.Broker
		safe   bool
	}{
		"cordoned":           {balance.Broker{ID: 4, Alive: true, Cordoned: true}, true},
		"stopped":            {balance.Broker{ID: 4}, true},
		"no longer cordoned": {balance.Broker{ID: 4, Alive: true}, false},
		"with unlisted logs": {balance.Broker{ID: 4, Alive: true, Cordoned: true, Unlisted: 1}, false},
		"a voter":            {balance.Broker{ID: 3, Alive: true, Cordoned: true}, false},
	} {
		var unused mover.Client // only a cluster without a quorum takes a request
		cluster := &balance.Cluster{Brokers: []balance.Broker{c.broker}}
		got, err := judgeRemoval(&cli.Call{}, unused, cluster, quorum, c.broker.ID)
		if err != nil || got.Safe != c.safe {
			t.Errorf("%s: safe = %t (%q, %v), want %t", name, got.Safe, got.Note, err, c.safe)
		}
	}
}
