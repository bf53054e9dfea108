package wire

// FixedPartitionsReason explains why a topic's partition count must not change, or
// returns "" if it may. Coordinators find an id's state by its hash modulo the count
// (KAFKA-19423).
func FixedPartitionsReason(topic string) string {
	const prefix = "The number of partitions of "
	switch topic {
	case "__consumer_offsets":
		return prefix + topic + " cannot be changed: groups would map to other partitions and lose their committed offsets."
	case TransactionsTopic:
		return prefix + topic + " cannot be changed: transactional ids would map to other partitions and lose their state."
	case "__share_group_state":
		return prefix + topic + " cannot be changed: share partitions would map to other partitions and lose their state."
	}
	return ""
}

// TransactionsTopic holds the state of the transaction coordinators.
const TransactionsTopic = "__transaction_state"
