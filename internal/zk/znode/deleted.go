package znode

import (
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
)

// DeletedReplicasPath is the parent of the deletions that a broker has missed.
func DeletedReplicasPath(broker int32) string {
	return DeletedReplicas + "/" + strconv.Itoa(int(broker))
}

// RemovedReplicaPath records that a reassignment removes a partition from a broker. Its data is
// the topic's name. 0.5.0 ignores it, because its name is no topic id.
func RemovedReplicaPath(broker int32, topic wire.UUID, partition int32) string {
	return DeletedReplicasPath(broker) + "/" + topic.String() + "." + strconv.Itoa(int(partition))
}

// ParseRemovedReplica reads the last element of a RemovedReplicaPath, or returns ErrPath.
func ParseRemovedReplica(name string) (topic wire.UUID, partition int32, err error) {
	id, index, _ := strings.Cut(name, ".")
	topic, err = wire.ParseUUID(id)
	if err != nil || topic.IsZero() {
		return wire.UUID{}, 0, ErrPath
	}
	partition, err = parseID(index)
	return topic, partition, err
}
