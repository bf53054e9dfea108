package znode

import "strconv"

// DeletedReplicasPath is the parent of the deletions that a broker has missed.
func DeletedReplicasPath(broker int32) string {
	return DeletedReplicas + "/" + strconv.Itoa(int(broker))
}
