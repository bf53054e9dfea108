package balance

import (
	"testing"
	"time"
)

func TestAutopilotPromisesOnlyRebuildsThatArePossible(t *testing.T) {
	everywhere := Partition{Replicas: []int32{1, 2, 3}, Leader: 1}
	pair := Partition{Replicas: []int32{1, 3}, Leader: 1}
	for want, partitions := range map[string][]Partition{
		"no other broker can take its replicas":                                              {everywhere, {Replicas: []int32{3}, Leader: -1}},
		"its replicas are rebuilt after 1 min":                                               {pair},
		"1 of its 2 replicas are rebuilt after 1 min, and no other broker can take the rest": {everywhere, pair},
	} {
		c := &Cluster{Brokers: []Broker{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3}}, Partitions: partitions}
		var a Autopilot
		if got := a.Decide(time.Unix(0, 0), c, time.Minute).Waiting; got != "broker 3 is missing; "+want {
			t.Errorf(`reason to wait = %q, want %q after "broker 3 is missing; "`, got, want)
		}
	}
}
