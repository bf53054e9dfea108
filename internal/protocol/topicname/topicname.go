// Package topicname holds Kafka's rules for the names of topics, and the names of its internal
// topics. It has no state.
package topicname

// Offsets is the topic of committed offsets and group members.
const Offsets = "__consumer_offsets"

// Transactions is the topic of transaction states.
const Transactions = "__transaction_state"

// ShareState is the topic of the share coordinators.
const ShareState = "__share_group_state"

// ClusterMetadata is where KRaft keeps metadata; no topic may have its name.
const ClusterMetadata = "__cluster_metadata"

// IsInternal reports whether clients see the topic as internal
// (org.apache.kafka.common.internals.Topic; the last is of share groups).
func IsInternal(name string) bool {
	return name == Offsets || name == Transactions || name == ShareState
}

// MaxLength is the longest name of a topic: a directory name less "-" and a
// partition number.
const MaxLength = 249

// WhyInvalid returns what is wrong with a topic's name, "" for nothing.
func WhyInvalid(name string) string {
	switch {
	case name == "":
		return "Topic name is invalid: the empty string is not allowed"
	case name == "." || name == "..":
		return "Topic name is invalid: '" + name + "' is not allowed"
	case len(name) > MaxLength:
		return "Topic name is invalid: the length of '" + name + "' is longer than the max allowed length 249"
	}
	for i := range len(name) {
		c := name[i]
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		digit := c >= '0' && c <= '9'
		separator := c == '.' || c == '_' || c == '-'
		if !letter && !digit && !separator {
			return "Topic name is invalid: '" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
		}
	}
	return ""
}
