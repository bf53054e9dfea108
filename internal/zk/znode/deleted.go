package znode

import (
	"fmt"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
)

// DeletedReplicasPath is the parent of the deletions that a broker has missed.
func DeletedReplicasPath(broker int32) string {
	return DeletedReplicas + "/" + strconv.Itoa(int(broker))
}

// RemovedReplica is a replica that a reassignment removed while its broker could not be
// told. Its znode holds "TOPIC LEADER_EPOCH".
type RemovedReplica struct {
	wire.TopicPartition
	TopicID     wire.UUID
	LeaderEpoch int32 // at the removal
}

// Encode returns the znode's name below DeletedReplicasPath, and its data.
func (r RemovedReplica) Encode() (name string, data []byte) {
	return fmt.Sprintf("%s.%d", r.TopicID, r.Partition), fmt.Appendf(nil, "%s %d", r.Topic, r.LeaderEpoch)
}

// DecodeRemovedReplica is the inverse of Encode.
func DecodeRemovedReplica(name string, data []byte) (r RemovedReplica, err error) {
	id, partition, _ := strings.Cut(name, ".")
	if r.TopicID, err = wire.ParseUUID(id); err == nil {
		_, err = fmt.Sscan(partition+" "+string(data), &r.Partition, &r.Topic, &r.LeaderEpoch)
	}
	return r, err
}
