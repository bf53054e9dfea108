package state

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/java/javaregex"
	"barnabas/internal/protocol/topicname"
)

// KafkaKind is the Kind of a link to a cluster.
const KafkaKind = "kafka"

// Link is what an operator has asked for.
type Link struct {
	Name string `json:"name" audit:"resource"`
	// ID distinguishes links of the same name. A sender sets it to make Create idempotent.
	ID     string `json:"id" audit:"-"`
	Kind   string `json:"kind"`   // selects the Opener
	Source string `json:"source"` // shown to operators
	Topics string `json:"topics"` // a Java regular expression for whole names
	ACLs   bool   `json:"acls,omitempty"`
	// RateLimit is in bytes per second and broker. There is none unless it is positive.
	RateLimit         int64 `json:"rate_limit,omitempty"`
	ReplicationFactor int   `json:"replication_factor,omitempty"`
	// Consistent makes the link follow its source's cuts, so that a failover can go back to one. In a
	// status, it is also set while a link does so by default (see LinkNode.Cuts).
	Consistent bool `json:"consistent,omitempty" since:"2"`
	// Once is for a source that does not change. The link promotes itself.
	Once bool `json:"once,omitempty"`
}

// Excludes reports whether a topic belongs to the source itself, or to its vendor.
func (l Link) Excludes(topic string) bool {
	if l.Kind == KafkaKind {
		return strings.HasPrefix(topic, "__")
	}
	return topicname.IsInternal(topic)
}

// Matcher compiles Link.Topics. An empty pattern matches all topics.
func Matcher(pattern string) (func(topic string) bool, error) {
	compiled, err := javaregex.CompileWhole(pattern)
	if err != nil {
		return nil, fmt.Errorf("--topics is not a valid regular expression ('.*' selects all topics): %w", err)
	}
	return func(topic string) bool {
		matches, _ := compiled.Match(topic) // a pattern that times out does not match
		return matches || pattern == ""
	}, nil
}

// LinkNode is the data of a link's znode.
type LinkNode struct {
	Link
	Cluster    string   `json:"source_cluster_id"`
	Secrets    string   `json:"secrets,omitempty"` // JSON, encoded like a dynamic password if Encrypted
	Encrypted  bool     `json:"encrypted,omitempty"`
	Paused     bool     `json:"paused,omitempty"`
	Restored   bool     `json:"restored,omitempty"` // paused, and the source must not be contacted
	Finished   bool     `json:"finished,omitempty"`
	Reversed   bool     `json:"reversed,omitempty"`
	CopiedACLs []uint64 `json:"copied_acls,omitempty"` // the hashes of those that it owns; a later link inherits the Allows
	// RevokedACLs are Allows that the source has copied from here, and that were removed here since. They are not copied back.
	RevokedACLs []uint64 `json:"revoked_acls,omitempty" since:"4"`
	// RecordsOrigins means that every copied commit is marked as one. A link of 0.4.0 gets it after the upgrade.
	RecordsOrigins bool `json:"records_origins,omitempty"`
	// Truncated means that an operator has let the link set records aside, or an earlier one (see Tree.LeftOffsetsFrom).
	Truncated bool `json:"truncated,omitempty"`
	// Converted means that the link became consistent while it ran.
	Converted bool `json:"converted,omitempty" since:"3"`
	// Cuts is apart from Link.Consistent so that 0.13.0, which could not turn cuts off, runs the link without them.
	Cuts CutUse `json:"cuts,omitempty" since:"6"`
	// Failback means that the clients have left this cluster for the source, and are expected back.
	Failback bool `json:"failback,omitempty" since:"5"`
	// Omissions is the abridged list of the last comparison. Ended has what held when topics became writable.
	Omissions []Omission `json:"omissions,omitempty"`
	Ended     []Omission `json:"unsafe_groups,omitempty"`
	// Compared means that Omissions is from a whole comparison. Releases before 0.7.0 compared less, and drop this field.
	Compared bool `json:"compared,omitempty" since:"4"`
}

// IsStandby reports whether the link is known to be more than a migration, so that clients may move in both directions.
// Cuts that it follows by default do not show that.
func (l LinkNode) IsStandby() bool { return l.Consistent || l.Reversed }

// CheckCluster returns an error unless a cluster id is that of the link's source.
func (l LinkNode) CheckCluster(found string) error {
	if found == l.Cluster {
		return nil
	}
	return fmt.Errorf("%s is cluster %s, but the link copies from cluster %s; correct the address with "+
		"`mirror update`, or keep the copy with `mirror failover`", l.Source, found, l.Cluster)
}

// RecordEnd adds to l.Ended the entries that name topics which become writable, since later comparisons leave
// those out. It drops their steps, which would do harm once the applications run, and abridges the result. A
// Deny with a step to remove it needs no record, since comparisons go on listing it.
func (l *LinkNode) RecordEnd(list []Omission, topics []string) {
	ended := About(list, func(topic string) bool { return slices.Contains(topics, topic) })
	ended = slices.DeleteFunc(ended, func(o Omission) bool { return len(o.Topics) == 0 || o.RemovesDeny() })
	ended = WithoutSteps(ended, func(Step) bool { return true })
	l.Ended = Abridge(SortOmissions(slices.Concat(l.Ended, ended)))
}
