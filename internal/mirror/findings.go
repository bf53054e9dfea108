package mirror

import (
	"fmt"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

// findings is the outcome of one sync. It is immutable once published.
type findings struct {
	topics map[string]SourceTopic // those that the link mirrors or should
	// awaited are the topics that group offsets and a promotion wait for. They include those that
	// cannot be copied now, but not those that the link's pattern no longer matches.
	awaited map[string]SourceTopic
	deleted []string // mirrored topics that the source no longer has
	skipped map[string]string

	groups    []Group
	allGroups bool // no error has hidden any
	offsets   offsetState
	// awaitedPartition is one reason why the latest offsets are not safe.
	awaitedPartition wire.TopicPartition
	activeGroups     []string
	uncommitted      bool // a coordinator here did not take some offsets
	differing        []OffsetDifference
	// keepsDeleted says why records that the source has deleted stay here. It is no failure, which would stop a promotion.
	keepsDeleted error

	safeShares map[plan.GroupPartition]bool // the offsets of share groups that have a safe copy here

	read      readings
	compared  bool // omissions is the result of a comparison
	omissions []state.Omission

	reports  plan.Reports
	rejected []string // configs
	failures []failure
	configs  sourceConfigs
	// idleUntil is when the next sync is due, unless records arrive or the state leaves zxid.
	idleUntil time.Time
	zxid      int64
	contact   time.Time // when the source listed its topics
	// sourceLost means that the source could not be read. failures says why, and what the other fields
	// say about the source is from before it was lost.
	sourceLost bool
}

// withoutSource returns what is still known after the source has failed to respond.
func (f *findings) withoutSource(err error) *findings {
	next := *f
	next.sourceLost = true
	next.idleUntil = time.Time{}
	next.failures = []failure{{text: err.Error()}}
	return &next
}

// failure is something that a sync could not do. It concerns a topic, a group, or else the whole link.
type failure struct {
	about problem.Resource
	text  string
	// topic is what keeps a link's recovery point from advancing, and stopped means that it needs an operator.
	topic   string
	stopped bool
}

// resource returns what a caller must be allowed to describe in order to read the text.
func (f failure) resource() problem.Resource {
	if f.topic != "" {
		return problem.Topic(f.topic)
	}
	return f.about
}

func (f *findings) note(what string, err error) { f.noteAbout(problem.Resource{}, what, err) }

func (f *findings) noteTopic(name, what string, err error) {
	f.noteAbout(problem.Topic(name), what, err)
}

func (f *findings) noteGroup(name, what string, err error) {
	f.noteAbout(problem.Resource{Kind: problem.KindGroup, Name: name}, what, err)
}

func (f *findings) noteAbout(about problem.Resource, what string, err error) {
	if err != nil {
		f.failures = append(f.failures, failure{about: about, text: fmt.Sprintf("%s: %v", what, err)})
	}
}

// problems returns the texts of the first failures that are wanted, or of any if wanted is nil.
func (f *findings) problems(wanted func(failure) bool) (texts []string) {
	const most = 20
	for _, failure := range f.failures {
		if len(texts) < most && (wanted == nil || wanted(failure)) {
			texts = append(texts, failure.text)
		}
	}
	return texts
}
