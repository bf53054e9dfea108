package mirror

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/wire"
)

// state is the content of znode.Mirror. A published state is immutable, with all that it refers to.
type state struct {
	root   rootNode
	links  map[string]linkNode
	topics map[string]topicNode

	zxid      int64 // of the last change; 0 without znode.Mirror
	version   int32
	malformed error // while a znode cannot be read, nothing is changed
}

type rootNode struct {
	FirstProducerID int64 `json:"first_producer_id,omitempty"` // see producers.go
}

type linkNode struct {
	Link
	Cluster    string   `json:"source_cluster_id"`
	Secrets    string   `json:"secrets,omitempty"` // JSON, encoded like a dynamic password if Encrypted
	Encrypted  bool     `json:"encrypted,omitempty"`
	Paused     bool     `json:"paused,omitempty"`
	Restored   bool     `json:"restored,omitempty"` // paused, and the source must not be contacted
	Finished   bool     `json:"finished,omitempty"`
	Reversed   bool     `json:"reversed,omitempty"`
	CopiedACLs []uint64 `json:"copied_acls,omitempty"` // hashes
	// RecordsOrigins means that every copied commit is marked as one. A link of 0.4.0 gets it after the upgrade.
	RecordsOrigins bool `json:"records_origins,omitempty"`
	// Truncated means that an operator has let the link set records aside.
	Truncated bool `json:"truncated,omitempty"`
	// Converted means that the link became consistent while it ran.
	Converted bool `json:"converted,omitempty" since:"3"`
	// Omissions is the abridged list of the last sync. UnsafeGroups has what failovers have added.
	Omissions    []Omission `json:"omissions,omitempty"`
	UnsafeGroups []Omission `json:"unsafe_groups,omitempty"`
}

type topicNode struct {
	ID     topicID `json:"id"`
	Link   string  `json:"link"`
	LinkID string  `json:"link_id"`
	Origin
	State   State             `json:"state"`             // Mirroring, Finishing or Finished; see stateOf
	Created int64             `json:"created_ms"`        // 0 if the link has taken the topic over
	Configs map[string]string `json:"configs,omitempty"` // as last copied
	// FollowsDeletions is the operator's consent that ends keepsHistory.
	FollowsDeletions bool `json:"follows_deletions,omitempty"`
	// StaleShares means that share groups may have offsets from before records were set aside (offsets_shares.go).
	StaleShares bool `json:"stale_shares,omitempty"`
	// Partitions has those that were ever stopped or truncated.
	Partitions map[int32]control `json:"partitions,omitempty"`
	// Failover is set unless the topic was promoted.
	Failover []shortfall `json:"failover,omitempty"`
	// Rewind is set until the topic has gone back to its link's recovery point, and Cut then has that time.
	Rewind bool  `json:"rewind,omitempty"`
	Cut    int64 `json:"cut_ms,omitempty"`
	// Starts and Ends are the partitions' offsets when the topic became writable.
	Starts []int64 `json:"start_offsets,omitempty"`
	Ends   []int64 `json:"end_offsets,omitempty"`
	// Copied is, by partition, how far the source's log was copied. Unlike Ends, it excludes the final markers.
	Copied map[int32]int64 `json:"copied_offsets,omitempty"`
	// Aborted is recorded before the final markers are appended.
	Aborted Aborted `json:"aborted,omitzero"`
}

// Origin identifies the topic that another was copied from.
type Origin struct {
	Cluster  string  `json:"source_cluster_id"`
	SourceID topicID `json:"source_topic_id"`
}

// shortfall is what was known to be missing from a partition at a failover.
type shortfall struct {
	SourceEnd       int64   `json:"source_end"`
	Lag             int64   `json:"lag"`
	LagSeconds      float64 `json:"seconds"`
	OpenTransaction bool    `json:"open,omitempty"`
	Expired         int64   `json:"expired,omitempty"`
	Purged          int64   `json:"purged,omitempty"`
	SetAside        int64   `json:"set_aside,omitempty"`
	MissedCut       bool    `json:"missed_cut,omitempty"`
}

// control is what a partition's leader must know from its predecessors and the controller.
type control struct {
	Stopped  string     `json:"stopped,omitempty"` // the reason
	Truncate truncation `json:"truncate,omitempty"`
	// Changed is when Truncate last changed (ms). It always increases, and so dates reports.
	Changed int64 `json:"changed_ms,omitempty"`
	Emptied int64 `json:"emptied_ms,omitempty"` // the time of the last truncateAll
	// Agreed is how far a link had made the two logs equal before this takeover. Retention and
	// compaction may since have removed the batches that would show it.
	Agreed int64 `json:"agreed_offset,omitempty"`
}

// truncation says what a leader sets aside before it copies again.
type truncation string

const (
	truncateDiverged truncation = "diverged"
	truncateAll      truncation = "all"
	// truncateCopied is for a log that should have nothing of its own. If it has, it stops.
	truncateCopied truncation = "copied"
)

func (c control) with(t truncation, now int64) control {
	if c.Truncate == truncateAll && t == "" {
		c.Emptied = now
	}
	if t == "" {
		c.Agreed = 0
	}
	return control{Truncate: t, Changed: max(now, c.Changed+1), Emptied: c.Emptied, Agreed: c.Agreed}
}

// topicID is a wire.UUID with Kafka's text form in JSON.
type topicID wire.UUID

func (id topicID) MarshalText() ([]byte, error) { return []byte(wire.UUID(id).String()), nil }

func (id *topicID) UnmarshalText(text []byte) error {
	parsed, err := wire.ParseUUID(string(text))
	*id = topicID(parsed)
	return err
}

func newState() *state { return &state{links: map[string]linkNode{}, topics: map[string]topicNode{}} }

// stateOf returns Mirroring, Paused, Finishing or Finished.
func (s *state) stateOf(t topicNode) State {
	switch link, exists := s.links[t.Link]; {
	case t.State != Mirroring:
		return t.State
	case !exists || link.ID != t.LinkID || link.Finished:
		return Finishing
	case link.Paused:
		return Paused
	}
	return Mirroring
}

// topicsOf returns the sorted names of a link's topics that are in one of the states.
func (s *state) topicsOf(linkID string, states ...State) (names []string) {
	for name, t := range s.topics {
		if t.LinkID == linkID && slices.Contains(states, s.stateOf(t)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (s *state) link(name string) (linkNode, error) {
	link, exists := s.links[name]
	if !exists {
		return link, fmt.Errorf("there is no link named %q", name)
	}
	return link, nil
}

func (s *state) unfinishedLink(name string) (linkNode, error) {
	link, err := s.link(name)
	if err == nil && link.Finished {
		err = fmt.Errorf("link %s has finished, and its topics are no longer mirrored", name)
	}
	return link, err
}

func (s *state) setControl(tp wire.TopicPartition, c control) {
	t := s.topics[tp.Topic]
	controls := map[int32]control{}
	maps.Copy(controls, t.Partitions)
	controls[tp.Partition], t.Partitions = c, controls
	s.topics[tp.Topic] = t
}

// end stops the copying of some topics, or of the whole link, which keeps its secrets for a follow.
func (s *state) end(link linkNode, topics []string, whole bool) {
	if whole {
		link.Finished = true
		link.CopiedACLs = nil
		s.links[link.Name] = link
		return
	}
	for _, name := range topics {
		if t := s.topics[name]; t.State == Mirroring {
			t.State = Finishing
			s.topics[name] = t
		}
	}
}
