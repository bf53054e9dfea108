package core

import (
	"slices"
	"testing"

	"barnabas/internal/zk/znode"
)

// A leader below inter-broker protocol 2.7-IV2 writes its ISR itself, and notifies the controller seconds later.
func TestARaisedControllerFindsTheISRThatAnUnraisedLeaderHasWritten(t *testing.T) {
	for name, tc := range map[string]struct {
		registration int32 // its version
		event        string
		leader       int32
		isr          []int32
	}{
		"the leader dies":             {4, "down 2", 3, []int32{3}},
		"the leader restarts":         {4, "bounce 2", 3, []int32{3}},
		"the leader shuts down":       {4, "shutdown 2", 3, []int32{3}},
		"the follower dies":           {4, "down 3", 2, []int32{2}},
		"the follower shuts down":     {4, "shutdown 3", 2, []int32{2}},
		"the leader dies, on 2.7-IV1": {5, "down 2", 3, []int32{3}},
	} {
		t.Run(name, func(t *testing.T) {
			endpoints := []znode.Endpoint{{Listener: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "h", Port: 9002}}
			registration := znode.NewBroker(tc.registration, endpoints, nil, 1)
			w := play(t, "set "+znode.BrokerPath(2)+" "+string(registration.Encode()), "failover", "create t 2,3", "isr t-0 2")
			p := w.m.topics["t"].partitions[0]
			rejoined := p.lead
			rejoined.ISR = []int32{2, 3}
			w.set(znode.StatePath("t", 0), string(rejoined.Encode()))

			t.Log(command(t, &w, tc.event))

			got, err := znode.DecodePartitionState([]byte(w.tree[znode.StatePath("t", 0)].data))
			if err != nil || got.Leader != tc.leader || !slices.Equal(got.ISR, tc.isr) {
				t.Errorf("leader %d, ISR %v, error %v; want leader %d, ISR %v", got.Leader, got.ISR, err, tc.leader, tc.isr)
			}
		})
	}
}
