package history

import (
	"slices"
	"testing"

	"barnabas/internal/cluster/metadata"
)

// largeCluster has 100 brokers, and 50 partitions of __consumer_offsets with three replicas each on the first 52.
func largeCluster() (live []*metadata.Broker, offsets *metadata.Topic) {
	for id := range int32(100) {
		live = append(live, &metadata.Broker{ID: id})
	}
	offsets = &metadata.Topic{}
	for i := range int32(50) {
		offsets.Partitions = append(offsets.Partitions, &metadata.Partition{Index: i, Replicas: []int32{i, i + 1, i + 2}})
	}
	return live, offsets
}

func TestABrokerAsksThoseWhoseGroupsItMayTakeOverAndFewOthers(t *testing.T) {
	live, offsets := largeCluster()
	requests := 0
	for _, b := range live {
		peers := choosePeers(b.ID, live, offsets)
		requests += len(peers)
		for _, p := range offsets.Partitions {
			isLeftOut := func(id int32) bool { return id != b.ID && !slices.Contains(peers, id) }
			if slices.Contains(p.Replicas, b.ID) && slices.ContainsFunc(p.Replicas, isLeftOut) {
				t.Errorf("peers of broker %d = %v, want the other replicas of %v among them", b.ID, peers, p.Replicas)
			}
		}
	}
	if most := 50*3*2 + len(live); requests > most {
		t.Errorf("requests in a check = %d, want at most %d", requests, most)
	}
}

func TestABrokerWithoutOffsetsStillAsksAnother(t *testing.T) {
	live, offsets := largeCluster()
	for _, known := range []*metadata.Topic{offsets, nil} {
		if peers := choosePeers(99, live, known); len(peers) != 1 || peers[0] == 99 {
			t.Errorf("peers of broker 99 = %v, want one other", peers)
		}
	}
	if peers := choosePeers(0, live[:1], offsets); len(peers) != 0 {
		t.Errorf("peers of the only live broker = %v, want none", peers)
	}
}
