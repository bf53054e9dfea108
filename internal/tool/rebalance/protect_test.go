package rebalance

import (
	"maps"
	"strings"
	"testing"

	"barnabas/internal/cluster/balance"
)

func TestProtectLowersNothingAndKeepsToTheDiskLimit(t *testing.T) {
	const gib = 1 << 30
	c := &balance.Cluster{}
	for id := range int32(4) {
		dir := balance.Dir{Path: "/data", FileSystem: string(rune('a' + id)), Total: 100 * gib, Usable: 30 * gib}
		c.Brokers = append(c.Brokers, balance.Broker{ID: id, Alive: true, Dirs: []balance.Dir{dir}})
	}
	add := func(topic string, partition int32, size int64, replicas ...int32) {
		c.Partitions = append(c.Partitions, balance.Partition{
			Topic: topic, Partition: partition,
			Replicas: replicas, ISR: replicas, Leader: replicas[0], Size: size,
		})
	}
	add("_schemas", 0, 1, 0)
	add("accepted", 0, 1, 0)
	add("large", 0, 15*gib, 0) // it would fill a disk to 85%
	add("mixed", 0, 1, 0, 1, 2, 3)
	add("mixed", 1, 1, 0)
	add("safe", 0, 1, 0, 1, 2)

	result := planReplicas(c, balance.Goal{DiskLimit: 80}, map[string]bool{"accepted": true})
	if want := map[string]int{"_schemas": 3, "mixed": 4}; !maps.Equal(result.Factors, want) {
		t.Errorf("the factors are %v, want %v", result.Factors, want)
	}
	if len(result.Skipped) != 1 || !strings.Contains(result.Skipped["large"], "disk space") {
		t.Errorf(`skipped topics = %v, want only "large", for disk space`, result.Skipped)
	}
	if result := planReplicas(c, balance.Goal{DiskLimit: 90}, nil); result.Factors["large"] != 3 {
		t.Errorf("with a higher limit, the factors are %v", result.Factors)
	}
}
