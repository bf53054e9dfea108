package rebalance

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"
)

func TestEachBatchFitsBesideWhatIsPending(t *testing.T) {
	for _, c := range []struct{ topics, nameLength int }{{2100, 249}, {30_000, 5}} {
		factors := map[string]int{}
		for i := range c.topics {
			factors[fmt.Sprintf("%0*d", c.nameLength, i)] = 3
		}

		first := nextBatch(factors, nil)
		stored := mover.Intent{Goal: balance.Goal{Factors: first, TopicIDs: map[string]string{}}}
		for topic := range first {
			stored.Goal.TopicIDs[topic] = wire.NewUUID().String()
		}
		if data, _ := json.Marshal(stored); len(data) > batchBytes || len(data) < batchBytes*3/4 {
			t.Errorf("%+v: the first batch takes %d bytes, want a little under %d", c, len(data), batchBytes)
		}

		if again := nextBatch(factors, first); !maps.Equal(again, first) {
			t.Errorf("%+v: after an interruption the batch has %d topics, want the %d that are pending", c, len(again), len(first))
		}

		maps.DeleteFunc(factors, func(topic string, _ int) bool { return first[topic] > 0 })
		if early := nextBatch(factors, first); len(early) > 0 {
			t.Errorf("%+v: %d topics fit beside a full batch, want 0", c, len(early))
		}
		if second := nextBatch(factors, nil); len(second) == 0 || !maps.Equal(second, factors) {
			t.Errorf("%+v: the second batch has %d topics, want the other %d", c, len(second), len(factors))
		}
	}
}

func TestALaterBatchFollowsWhatHasChangedSinceThePlan(t *testing.T) {
	const gib = 1 << 30
	c := &balance.Cluster{}
	for id := range int32(4) {
		dir := balance.Dir{Path: "/data", FileSystem: fmt.Sprint(id), Total: 100 * gib, Usable: 30 * gib}
		c.Brokers = append(c.Brokers, balance.Broker{ID: id, Alive: true, Dirs: []balance.Dir{dir}})
	}
	for _, topic := range []string{"grown", "new", "raised", "recreated", "unchanged"} {
		c.Partitions = append(c.Partitions, balance.Partition{
			Topic: topic, TopicID: wire.NewUUID(), Replicas: []int32{0}, ISR: []int32{0},
		})
	}
	factors := map[string]int{"deleted": 3, "grown": 3, "raised": 3, "recreated": 3, "unchanged": 3}
	planned := balance.Goal{Factors: factors, DiskLimit: 80}.WithTopicIDs(c)

	c.Partitions[0].Size = 15 * gib
	c.Partitions[2].Replicas = []int32{0, 1, 2, 3}
	c.Partitions[3].TopicID = wire.NewUUID()
	skipped := map[string]string{}
	if got, want := replanReplicas(c, planned, balance.Goal{}, skipped), map[string]int{"unchanged": 3}; !maps.Equal(got, want) {
		t.Errorf("factors = %v, want %v", got, want)
	}
	if got := slices.Sorted(maps.Keys(skipped)); !slices.Equal(got, []string{"grown"}) {
		t.Errorf("skipped = %v, want only grown", skipped)
	}

	replanReplicas(c, planned, balance.Goal{Remove: []int32{2, 3}}, skipped)
	if skipped["unchanged"] == "" {
		t.Errorf("skipped with two usable brokers = %v, want unchanged too", skipped)
	}
}
