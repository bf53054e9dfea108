// Package topicname holds Kafka's rules for the names of topics, and the names of its internal
// topics and those of Kafka Streams. It has no state.
package topicname

import "strings"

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
// It takes bytes too, so that a produce request need not allocate a string.
func IsInternal[Name string | []byte](name Name) bool {
	switch string(name) {
	case Offsets, Transactions, ShareState:
		return true
	}
	return false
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
	case !HasLegalCharacters(name):
		return "Topic name is invalid: '" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	}
	return ""
}

// IsLegal reports whether a topic may have this name.
func IsLegal(name string) bool { return WhyInvalid(name) == "" }

// HasLegalCharacters reports whether every character of text may be part of a topic's name.
func HasLegalCharacters(text string) bool {
	for i := range len(text) {
		c := text[i]
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		digit := c >= '0' && c <= '9'
		separator := c == '.' || c == '_' || c == '-'
		if !letter && !digit && !separator {
			return false
		}
	}
	return true
}

// CollisionKey is equal for names that cannot both exist, because Kafka's metrics do not
// distinguish '.' from '_'.
func CollisionKey(name string) string { return strings.ReplaceAll(name, ".", "_") }
