package znode

import "strconv"

// Barnabas's own znodes for balancing. Kafka ignores them.
const (
	// BalanceIntent holds, as JSON, the moves that the controller has been asked for.
	BalanceIntent = "/barnabas_balance"
	// Cordons is the parent of the empty znodes of brokers that take no new partitions.
	Cordons = "/barnabas_cordoned"
)

// CordonedPath exists while all log directories of a broker are cordoned.
func CordonedPath(id int32) string { return Cordons + "/" + strconv.Itoa(int(id)) }

// FullPath exists while a broker has no log directory below the disk limit.
func FullPath(id int32) string { return CordonedPath(id) + "-full" }
