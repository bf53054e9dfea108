package plan

import (
	"math"
	"time"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/cut"
	"barnabas/internal/protocol/wire"
)

// SourceTopic is a topic of a Source.
type SourceTopic struct {
	ID         wire.UUID // zero if the source has no ids
	Replicas   int
	Partitions []Location
	Err        error // the topic may exist, but cannot be described
}

// IsHidden reports whether the source would not describe the topic, which then may or may not exist.
func (t SourceTopic) IsHidden() bool { return t.Err != nil && t.ID.IsZero() }

// Location says where a partition is read. A broker reads from different nodes in parallel.
type Location struct {
	Node  int32 // -1: unavailable
	Epoch int32 // passed on to the Reader
}

// Group has the committed offsets of a consumer group, or the start offsets of a share group.
type Group struct {
	Name    string
	Share   bool
	Offsets []Offset
	// BehindFailed has, by topic, the finished records that a copy of a share group would deliver again.
	BehindFailed map[string]share.BehindFailed `json:"-"`
}

// AddBehindFailed adds the count of one of a topic's partitions.
func (g *Group) AddBehindFailed(topic string, b share.BehindFailed) {
	if b.Finished <= 0 {
		return
	}
	if g.BehindFailed == nil {
		g.BehindFailed = map[string]share.BehindFailed{}
	}
	b.Finished += min(g.BehindFailed[topic].Finished, math.MaxInt32-b.Finished)
	g.BehindFailed[topic] = b
}

// Offset is a group's position in a partition.
type Offset struct {
	wire.TopicPartition
	Offset   int64
	Metadata string
}

// Committed is an offset as a coordinator has it.
type Committed struct {
	Offset
	LeaderEpoch  int32
	BehindFailed share.BehindFailed
}

// SourceCut is the response to cutCommand, whose request is the Content that the caller has.
type SourceCut struct {
	ID string // empty if there is no cut yet
	// Content is the ID of the first cut that had these topics and offsets. They are left out if the caller has them.
	// A response adds a hash of the names that the caller may describe, since ACLs change while a source is quiet.
	Content  string
	Topics   map[string]cut.Topic    `json:",omitempty"` // by id
	Offsets  map[string][]cut.Offset `json:",omitempty"` // by topic name
	Filling  []string                `json:",omitempty"` // topics that are incomplete copies themselves
	Age      time.Duration
	Interval time.Duration // 0 if the source takes no cuts
	Failing  bool          `json:",omitempty"` // the last attempt
	// Cause is the error of that attempt, unless the caller may not describe CauseTopic, which it names.
	Cause      string `json:",omitempty"`
	CauseTopic string `json:",omitempty"`

	At time.Time `json:"-"` // when the cut was begun, or earlier, by this broker's clock
}
