package placement

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
)

// CheckAssignment validates a client's replica assignment as AdminZkClient does.
// Unknown brokers are accepted, since they may register later. Unlike Kafka, it
// rejects empty replica lists, which would make the topic unusable.
func CheckAssignment(m map[int32][]int32) ([][]int32, error) {
	list := make([][]int32, len(m))
	factor := -1
	for p, replicas := range m {
		if p < 0 || int(p) >= len(m) {
			return nil, service.Reject(wire.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
		if factor >= 0 && factor != len(replicas) {
			return nil, service.Reject(wire.InvalidReplicaAssignment, "All partitions should have the same number of replicas")
		}
		factor = len(replicas)
		list[p] = replicas
	}
	for p, replicas := range list {
		if len(replicas) == 0 {
			return nil, service.Reject(wire.InvalidReplicaAssignment, fmt.Sprintf("Partition %d has no replicas", p))
		}
		if duplicates(replicas) {
			return nil, service.Reject(wire.InvalidReplicaAssignment, fmt.Sprintf("Duplicate replica assignment found: partition %d on %s", p, joinIDs(replicas)))
		}
		if slices.Min(replicas) < 0 {
			return nil, service.Reject(wire.InvalidReplicaAssignment, fmt.Sprintf("Partition %d has a negative broker id: %s", p, joinIDs(replicas)))
		}
	}
	return list, nil
}

func duplicates(ids []int32) bool {
	sorted := slices.Sorted(slices.Values(ids))
	return len(slices.Compact(sorted)) < len(ids)
}

func joinIDs(ids []int32) string {
	var s []string
	for _, id := range ids {
		s = append(s, strconv.Itoa(int(id)))
	}
	return strings.Join(s, ", ")
}
