package wire

import "barnabas/internal/protocol/topicname"

// FixedPartitionsReason explains why a topic's partition count must not change, or
// returns "" if it may. Coordinators find an id's state by its hash modulo the count
// (KAFKA-19423).
func FixedPartitionsReason(topic string) string {
	const prefix = "The number of partitions of "
	switch topic {
	case topicname.Offsets:
		return prefix + topic + " cannot be changed: groups would map to other partitions and lose their committed offsets."
	case topicname.Transactions:
		return prefix + topic + " cannot be changed: transactional ids would map to other partitions and lose their state."
	case topicname.ShareState:
		return prefix + topic + " cannot be changed: share partitions would map to other partitions and lose their state."
	}
	return ""
}
