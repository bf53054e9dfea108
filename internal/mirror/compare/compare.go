package compare

import (
	"cmp"
	"errors"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// Reading is the result of reading something from a cluster.
type Reading[T any] struct {
	Value T
	Known bool
	Err   error // why it is not known, if it was tried
}

// Read returns the Reading for the results of a call.
func Read[T any](value T, err error) Reading[T] { return Reading[T]{value, err == nil, err} }

var errNotRead = errors.New("they have not been read yet")

func (r Reading[T]) failure() error {
	if r.Known {
		return nil
	}
	return cmp.Or(r.Err, errNotRead)
}

// Configs has the overrides of topics or groups, by name.
type Configs = map[string]map[string]string

// Source is what the controller last read of the source. The topics' configs are in state.TopicNode.
type Source struct {
	Topics map[string]plan.SourceTopic // all that it has listed
	// Mirrored are those that the link mirrors or should, and Awaited those that a promotion waits for.
	Mirrored, Awaited map[string]plan.SourceTopic
	Skipped           map[string]string // with the reason
	Deleted           []string
	Starts            map[wire.TopicPartition]Starts

	Groups       []plan.Group
	AllGroups    bool              // no error has hidden any
	Offsets      plan.GroupOffsets // in mirrored topics; a group that could not be read has its earlier ones
	GroupConfigs Reading[Configs]

	ACLs      Reading[plan.ACLs]
	Users     Reading[map[string]bool]
	NoSchemas bool // it has none, and hides none
}

// Starts has a partition's log start offsets in both clusters, read at about one time.
type Starts struct{ Here, Source int64 }

// Local is what the controller last read of this cluster.
type Local struct {
	Topics       map[string]LocalTopic
	Reports      plan.Reports
	TopicConfigs Reading[Configs]

	Groups       Reading[[]plan.LocalGroup] // only needed once the link has set records aside
	Shares       Reading[[]plan.Group]      // likewise
	GroupConfigs Reading[Configs]

	ACLs        Reading[plan.ACLs]
	Users       Reading[map[string]bool]
	HasRegistry bool
	SchemaCopy  SchemaCopy
}

// LocalTopic is a topic of this cluster.
type LocalTopic struct {
	ID         state.TopicID
	Partitions int32
}

// SchemaCopy is how far `schemas copy` has come in this cluster.
type SchemaCopy struct {
	Begun bool
	Open  bool // it awaits its cutover
}

// Input is the argument of [Compare].
type Input struct {
	Broker   *config.Broker
	State    *state.Tree
	Link     state.LinkNode
	Source   *Source // nil if this controller has not reached it; the link's stored list then stands in
	Here     Local
	Failover *Failover // nil while the link goes on
}

// Failover describes a failover that has applied its last offsets.
type Failover struct {
	Topics     []string
	AtPoint    plan.GroupOffsets // the offsets that going back to the recovery point will set
	SourceRead bool              // by this failover
}

// comparison is one call of Compare.
type comparison struct {
	Input
	following []string // the link's topics that exist here and are not writable, sorted
	rejoined  bool     // some of them have returned to the link while it ran
	list      []state.Omission
}

// Compare returns the sorted list of what differs, or may differ, between the clusters.
func Compare(in Input) []state.Omission {
	c := &comparison{Input: in}
	for _, name := range in.State.TopicsOf(in.Link.ID, state.Mirroring, state.Paused) {
		if c.isCopy(name) {
			c.following = append(c.following, name)
			c.rejoined = c.rejoined || (!in.Link.Reversed && in.State.Topics[name].WasTakenOver())
		}
	}
	c.topicConfigs()
	c.leftoverOffsets()
	if in.Source != nil {
		c.topics()
		c.records()
		c.groups()
		c.failedJobs()
		c.groupConfigs()
		c.schemas()
		c.validation()
		c.acls()
		c.users()
	} else {
		c.list = append(c.list, Stored(in.Link)...)
	}
	if in.Failover != nil && !in.Failover.SourceRead {
		c.add(state.Omission{Kind: state.OmittedSource, Unknown: true,
			Reason: "the failover could not read it, so changes that were made there since the link last did are not known"})
	}
	return state.SortOmissions(c.list)
}

// NotCompared stands for a comparison that was never made, or only by a release before 0.7.0.
var NotCompared = state.Omission{Kind: state.OmittedSource, Effect: state.Notice, Unknown: true,
	Reason: "its oldest records and its configs have not been compared with this cluster's"}

// WhilePaused qualifies the list of a paused link.
var WhilePaused = state.Omission{Kind: state.OmittedSource, Effect: state.Notice, Unknown: true,
	Reason: "changes that were made since the link was paused have not been compared"}

// Stored returns what is known of a link without reading either cluster.
func Stored(link state.LinkNode) []state.Omission {
	if link.Compared || link.Kind != state.KafkaKind {
		return link.Omissions
	}
	return append(slices.Clip(link.Omissions), NotCompared)
}

func (c *comparison) add(o state.Omission) {
	o.Effect = cmp.Or(o.Effect, state.Notice)
	c.list = append(c.list, o)
}

// isCopy reports whether a topic exists here, and is the one that its znode describes.
func (c *comparison) isCopy(name string) bool {
	local, exists := c.Here.Topics[name]
	t, linked := c.State.Topics[name]
	return exists && linked && local.ID == t.ID
}

func step(code, topic, text string, command ...string) state.Step {
	return state.Step{Code: code, Topic: topic, Text: text, Command: command}
}
