package state

import (
	"maps"
	"math"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

// TopicNode is the data of a mirrored topic's znode, which stays when the topic becomes writable.
type TopicNode struct {
	ID     TopicID `json:"id"`
	Link   string  `json:"link"`
	LinkID string  `json:"link_id"`
	Origin
	State   State             `json:"state"`             // Mirroring, Finishing or Finished; see StateOf
	Created int64             `json:"created_ms"`        // when the link created the topic (ms); see WasTakenOver
	Configs map[string]string `json:"configs,omitempty"` // the source's, as last copied
	// Overridden has the sorted keys of Configs that the source's topic sets, among those that are copied in any case.
	Overridden []string `json:"overridden_configs,omitempty"`
	ConfigHistory
	// Failback is that of its link, and outlasts it.
	Failback bool `json:"failback,omitempty"`
	// Shared is set from a takeover until the topic is writable or truncated again.
	Shared SharedPoint `json:"shared,omitzero"`
	// FollowsDeletions is the operator's consent that ends KeepsHistory.
	FollowsDeletions bool `json:"follows_deletions,omitempty"`
	// ReplaceableShares means that share groups may have offsets from before records were set aside (see package plan).
	ReplaceableShares bool `json:"stale_shares,omitempty"`
	// GapsBelow has, by partition, how much of the log was kept when the source's topic was replaced. A log that keeps its history has
	// a gap where the source deleted records before they were copied, and a restore may have brought those back.
	// It outlasts the link.
	GapsBelow map[int32]int64 `json:"gaps_below,omitempty"`
	// Partitions has those that were ever stopped or truncated.
	Partitions map[int32]Control `json:"partitions,omitempty"`
	// Failover is set unless the topic was promoted.
	Failover []Shortfall `json:"failover,omitempty"`
	// Rewind is set until the topic has gone back to its link's recovery point, and Cut then has that time.
	Rewind bool  `json:"rewind,omitempty"`
	Cut    int64 `json:"cut_ms,omitempty"`
	// Ended is when a failover or promotion stopped the copying (ms). It is 0 if the log may have differed from the source's.
	Ended int64 `json:"ended_ms,omitempty"`
	// Writable is when the topic became writable (ms). Releases before 0.8.0 do not record it.
	Writable int64 `json:"writable_ms,omitempty"`
	// Starts and Ends are the partitions' offsets when the topic became writable.
	Starts []int64 `json:"start_offsets,omitempty"`
	Ends   []int64 `json:"end_offsets,omitempty"`
	// Copied is, by partition, how far the source's log was copied. Unlike Ends, it excludes the final markers.
	Copied map[int32]int64 `json:"copied_offsets,omitempty"`
	// Aborted is recorded before the final markers are appended.
	Aborted Aborted `json:"aborted,omitzero"`
}

// WasTakenOver reports whether the topic existed before its link began to fill it, as after a drill or on
// a primary that has returned. Such a topic may have records, configs and deletions that did not come from
// the source. The znode stores this as a creation time of 0.
func (t TopicNode) WasTakenOver() bool { return t.Created == 0 }

// KeepsHistory reports whether the topic keeps records that its source has deleted (invariant 8 of package
// mirror). A topic that was taken over may have their only copy, so it keeps them until an operator consents.
func (t TopicNode) KeepsHistory() bool { return t.WasTakenOver() && !t.FollowsDeletions }

// MayHaveReplacedRecords reports whether `mirror resume --truncate` has yet to set aside records, which may be
// those of an earlier topic than SourceID. The truncation that begins a takeover does not count.
func (t TopicNode) MayHaveReplacedRecords() bool {
	for index, c := range t.Partitions {
		if c.Truncate != "" && (!t.WasTakenOver() || t.GapsBelow[index] == math.MaxInt64) {
			return true
		}
	}
	return false
}

// WithGapsBelow returns a copy that has a partition's entry in GapsBelow.
func (t TopicNode) WithGapsBelow(partition int32, end int64) TopicNode {
	gaps := map[int32]int64{}
	maps.Copy(gaps, t.GapsBelow)
	gaps[partition] = end
	t.GapsBelow = gaps
	return t
}

// ConfigHistory tells the config values that links have written from those that an operator has chosen.
// It outlasts the link, and a later link in either direction reads it.
type ConfigHistory struct {
	// Written has the values that a link has set here, or has seen in both clusters.
	Written map[string]string `json:"written_configs,omitempty"`
	// Outdated has the values that the source's link from here wrote there, and that differ from this
	// cluster's. They are not copied back.
	Outdated map[string]string `json:"outdated_configs,omitempty"`
	// Pins are the overrides that a link has set only to stand for a default (see pins.go of package plan).
	// Unpinned has the keys of those that were removed when the topic last became writable.
	Pins     map[string]string `json:"pinned_configs,omitempty"`
	Unpinned []string          `json:"unpinned_configs,omitempty"`
	// SourcePins are the Pins that the source's link from here has left there.
	SourcePins map[string]string `json:"source_pinned_configs,omitempty"`
	// Began is when the topic last began to follow, and SourceBegan what the source's topic had in that field then.
	// They identify those events, and are only compared for equality.
	Began       int64 `json:"began_ms,omitempty"`
	SourceBegan int64 `json:"source_began_ms,omitempty"`
}

// Finish returns the node of a topic that has become writable. It drops what only a running link needs, and
// keeps the config history for a later link. It clears Ended if a partition was stopped or awaited a
// truncation, since its log may differ from the source's.
func (t TopicNode) Finish() TopicNode {
	if !t.WasTakenOver() { // the link has written all of the source's values
		t.Written = t.Configs
		t.Began = t.Created
	}
	for _, c := range t.Partitions {
		if c.Stopped != "" || c.Truncate != "" {
			t.Ended = 0
		}
	}

	t.State = Finished
	t.Overridden = nil
	t.Shared = SharedPoint{}
	t.Configs = nil
	t.Partitions = nil
	return t
}

// CleanupKeys are the configs that decide how long a record stays.
var CleanupKeys = config.TopicKeys(func(d *config.Definition) bool {
	return d.Governs == config.CleanupPolicy || d.BoundsRecords()
})

// SharedPoint dates the records that a topic lacks when it follows again.
type SharedPoint struct {
	// The source wrote its records from Offsets on, by partition, no earlier than At (ms).
	At      int64           `json:"at_ms"`
	Offsets map[int32]int64 `json:"offsets"`
	// DeleteRetentionMs is the topic's own before the takeover, which may raise it.
	DeleteRetentionMs int64 `json:"delete_retention_ms"`
}

// Origin identifies the topic that another was copied from.
type Origin struct {
	Cluster  string  `json:"source_cluster_id"`
	SourceID TopicID `json:"source_topic_id"`
}

// Shortfall is what was known to be missing from a partition at a failover.
type Shortfall struct {
	SourceEnd       int64   `json:"source_end"`
	Lag             int64   `json:"lag"`
	LagSeconds      float64 `json:"seconds"`
	OpenTransaction bool    `json:"open,omitempty"`
	Expired         int64   `json:"expired,omitempty"`
	Purged          int64   `json:"purged,omitempty"`
	SetAside        int64   `json:"set_aside,omitempty"`
	MissedCut       bool    `json:"missed_cut,omitempty"`
}

// Control is what a partition's leader must know from its predecessors and the controller.
type Control struct {
	Stopped  string     `json:"stopped,omitempty"` // the reason
	Truncate Truncation `json:"truncate,omitempty"`
	// Changed is when Truncate last changed (ms). It always increases, and so dates reports.
	Changed int64 `json:"changed_ms,omitempty"`
	Emptied int64 `json:"emptied_ms,omitempty"` // the time of the last TruncateAll
	// Agreed is how far a link had made the two logs equal before this takeover. Retention and
	// compaction may since have removed the batches that would show it.
	Agreed int64 `json:"agreed_offset,omitempty"`
}

// WithTruncation returns the control that begins a truncation, or that ends one if t is empty.
func (c Control) WithTruncation(t Truncation, now int64) Control {
	if c.Truncate == TruncateAll && t == "" {
		c.Emptied = now
	}
	if t == "" {
		c.Agreed = 0
	}
	return Control{Truncate: t, Changed: max(now, c.Changed+1), Emptied: c.Emptied, Agreed: c.Agreed}
}

// Truncation says what a leader sets aside before it copies again.
type Truncation string

const (
	TruncateDiverged Truncation = "diverged"
	TruncateAll      Truncation = "all"
	// TruncateCopied is for a log that should have nothing of its own. If it has, it stops.
	TruncateCopied Truncation = "copied"
)

// TopicID is a wire.UUID with Kafka's text form in JSON.
type TopicID wire.UUID

// ReplacedBy reports whether now is the id of another topic. It is false if either id is zero, because a
// source without topic ids can get them by an upgrade.
func (id TopicID) ReplacedBy(now wire.UUID) bool {
	return id != TopicID{} && !now.IsZero() && id != TopicID(now)
}

func (id TopicID) MarshalText() ([]byte, error) { return []byte(wire.UUID(id).String()), nil }

func (id *TopicID) UnmarshalText(text []byte) error {
	parsed, err := wire.ParseUUID(string(text))
	*id = TopicID(parsed)
	return err
}
