package placement

import (
	"slices"
	"testing"

	"barnabas/internal/cluster/assign"
)

func TestAFullBrokerIsLeftOutUnlessThatCostsAReplicaOrARack(t *testing.T) {
	live := []assign.BrokerRack{{ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}, {ID: 3, Rack: "b"}}
	for name, c := range map[string]struct {
		cordons Cordons
		factor  int
		want    []int32
	}{
		"it can be spared":        {Cordons{full: []int32{1}}, 2, []int32{2, 3}},
		"it costs a replica":      {Cordons{full: []int32{1}}, 3, []int32{1, 2, 3}},
		"it costs a rack":         {Cordons{full: []int32{3}}, 2, []int32{1, 2, 3}},
		"a cordon always applies": {Cordons{cordoned: []int32{3}}, 3, []int32{1, 2}},
	} {
		var got []int32
		for _, broker := range c.cordons.eligible(live, c.factor) {
			got = append(got, broker.ID)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: brokers %v, want %v", name, got, c.want)
		}
	}
}
