package adminreq

import "barnabas/internal/protocol/command"

// TeamsCommand returns a []Team, in order of name.
const TeamsCommand = "teams"

var _ = command.Define[TeamsRequest](command.Spec{
	Name: TeamsCommand, Access: command.Anyone,
	Summary: "Lists the teams of which the caller is an insider, or all with Describe on the cluster.",
})

// TeamsRequest selects the figures of a Team. The others are Unknown.
type TeamsRequest struct {
	// Totals asks for the whole cluster's Partitions, ReservedBytes and UnboundedTopics, which cost a read of every topic's znodes.
	Totals bool `json:"totals,omitempty"`
	// Usage asks for this broker's share of StoredBytes, BytesIn and BytesOut.
	Usage bool `json:"usage,omitempty"`
}

// Unknown stands for a figure that was not measured.
const Unknown = -1

// Sum adds two figures, either of which may be Unknown.
func Sum(a, b int64) int64 {
	if a == Unknown || b == Unknown {
		return Unknown
	}
	return a + b
}

// Team is a team with its limits, which are -1 if it has none, and with what it uses.
type Team struct {
	Name     string   `json:"name"`
	Prefixes []string `json:"prefixes"`
	Contact  string   `json:"contact"`

	MaxPartitions int64 `json:"max_total_partitions"`
	MaxBytes      int64 `json:"max_total_bytes"`

	// The limits on single topics are 0 if the broker is too old to report them.
	MinReplicas        int64 `json:"min_replicas"`
	MaxTopicPartitions int64 `json:"max_partitions"`
	MaxRetentionMs     int64 `json:"max_retention_ms"`
	// Quotas are those of the team's applications, by principal and by a key such as producer_byte_rate.
	Quotas map[string]map[string]float64 `json:"quotas,omitempty"`

	Partitions    int64 `json:"partitions"`
	ReservedBytes int64 `json:"reserved_bytes"`
	// UnboundedTopics reserve nothing, because no retention.bytes bounds them.
	UnboundedTopics int64 `json:"unbounded_topics"`

	StoredBytes int64 `json:"stored_bytes"` // of all replicas, on the brokers' disks
	BytesIn     int64 `json:"bytes_in_per_second"`
	BytesOut    int64 `json:"bytes_out_per_second"`
}

// OwnerCommand takes the name of a topic, and returns an *Owner, which is nil if it has no team.
const OwnerCommand = "teams.owner"

var _ = command.Define[string](command.Spec{
	Name: OwnerCommand, Access: command.Anyone,
	Summary: "Returns the team and the contact of a topic that the caller may describe.",
})

// Owner is the team of a topic.
type Owner struct {
	Team    string `json:"team"`
	Contact string `json:"contact"`
	// Insider says whether the caller is an insider of the topic.
	Insider bool `json:"insider"`
}

// SizesCommand takes the names of topics, and returns a []TieredSize with each of their replicas on one
// broker. That of a tiered partition's leader covers both tiers.
const SizesCommand = "teams.sizes"

var _ = command.Define[[]string](command.Spec{
	Name: SizesCommand, Access: command.Anyone,
	Summary: "Returns the sizes of one broker's replicas, in those topics of which the caller is an insider.",
})
