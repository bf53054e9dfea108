package groups

import (
	"slices"

	"barnabas/internal/operation/events"
)

// Cause is a kind of reason for lag.
type Cause string

const (
	NoMembers       Cause = "no-members"
	Rebalancing     Cause = "rebalancing"
	Denied          Cause = "denied"
	Throttled       Cause = "throttled"
	NotReady        Cause = "not-ready"
	Unavailable     Cause = "unavailable"
	RetentionPassed Cause = "retention-passed"
	BeyondEnd       Cause = "beyond-end"
	OpenTransaction Cause = "open-transaction"
	Unassigned      Cause = "unassigned"
	Stuck           Cause = "stuck"
	NoCommit        Cause = "no-commit"
	Slow            Cause = "slow"
	CatchingUp      Cause = "catching-up"
)

// Explanation says why a group lags. A group that keeps up has no reasons.
type Explanation struct {
	Group   string   `json:"group"`
	Backlog int64    `json:"totalBacklog"`
	Summary string   `json:"summary"`
	Reasons []Reason `json:"reasons"`
	// LagSeconds is nil if it is unknown.
	LagSeconds *float64 `json:"lagSeconds"`
	IsShare    bool     `json:"-"`
	// Consumers is empty for a group that keeps up.
	Consumers []Consumer `json:"consumers,omitempty"`
	// Events are the latest of the last 24 hours, if the caller may read the history.
	Events []events.Event `json:"events,omitempty"`
}

// Reason is one cause, for the whole group or for some partitions of a topic.
type Reason struct {
	Cause      Cause   `json:"cause"`
	Topic      string  `json:"topic,omitempty"`
	Partitions []int32 `json:"partitions,omitempty"`
	Owner      string  `json:"consumerId,omitempty"`
	Text       string  `json:"text"`
	// Waiting are the partitions that are not moving yet, while their owners work on others.
	Waiting []int32 `json:"waitingPartitions,omitempty"`
	// Records has the first uncommitted record of each partition whose consumer may be failing on it.
	Records []NextRecord `json:"records,omitempty"`
}

// NextRecord is the first record of a partition that a group has not committed.
type NextRecord struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	// Unstable is set if an open transaction hides it from read_committed consumers.
	Unstable bool `json:"unstable,omitempty"`
}

// movement is a partition in both samples.
type movement struct{ before, after position }

func (m movement) consumed() int64 { return max(0, m.after.next()-m.before.next()) }

func (m movement) produced() int64 { return *m.after.End - *m.before.End }

// committed reports whether the group has changed its offset. Without a commit, next also moves with retention.
func (m movement) committed() bool {
	return m.after.Current != nil && m.after.next() != m.before.next()
}

// isBehind reports whether the group has yet to commit what it could read at the first sample.
// The size of the lag does not show that: it rises between any two commits.
func (m movement) isBehind() bool {
	readable := min(m.before.stable, *m.before.End)
	if m.after.next() > m.after.stable { // it reads uncommitted records
		readable = *m.before.End
	}
	return m.after.next() < readable && !m.after.onlyMarkers && !m.after.awaitsDelay
}

// causes returns what holds a partition back. isSettled is false if the whole group has a reason.
func (m movement) causes(isSettled, hasMembers bool, owner workload) (causes []Cause) {
	now := m.after
	if !now.available || !m.before.available {
		return []Cause{Unavailable}
	}
	if now.next() > *now.End {
		return []Cause{BeyondEnd}
	}

	if now.next() < now.start {
		causes = append(causes, RetentionPassed)
	}
	stayedOpen := now.stable < *m.before.End
	waitsBeforeIt := now.awaitsDelay && now.next() < now.stable // the delay holds the group back, not the transaction
	if stayedOpen && now.next() <= now.stable && !waitsBeforeIt {
		causes = append(causes, OpenTransaction)
	}

	switch {
	case !m.isBehind(), now.start == *now.End:
	case owner.isBusy && owner.consumed > owner.produced:
		causes = append(causes, CatchingUp)
	case owner.isBusy:
		causes = append(causes, Slow)
	case isSettled && hasMembers && now.Consumer == "":
		causes = append(causes, Unassigned)
	case isSettled && now.Current == nil:
		causes = append(causes, NoCommit)
	case isSettled:
		causes = append(causes, Stuck)
	}
	return causes
}

// compare explains two samples of a group.
func compare(before, after sample) Explanation {
	e := Explanation{Group: after.report.Group, Backlog: *after.report.TotalBacklog, Reasons: []Reason{}}
	earlier := before.byPartition()
	var movements []movement
	for _, p := range after.partitions {
		if first, ok := earlier[p.id()]; ok {
			movements = append(movements, movement{first, p})
		}
	}
	// Consumers that assign partitions to themselves, as Flink's do, commit without being members.
	hasMembers := len(before.report.Members)+len(after.report.Members) > 0
	hasNoLag := e.Backlog == 0 && after.report.hasKnownTopics() || after.awaitsDelay()
	keepsCommitting := hasNoLag || slices.ContainsFunc(movements, movement.committed)
	if hasMembers || !keepsCommitting {
		e.Reasons = append(e.Reasons, groupReasons(before.report, after.report)...)
	}
	isSettled := len(e.Reasons) == 0
	if !isSettled && e.Reasons[0].Cause == NoMembers { // they may have crashed on a record
		e.Reasons[0].Records = resumePoints(movements)
		if len(e.Reasons[0].Records) > 0 && !after.report.isShare {
			e.Reasons[0].Text += " A consumer that assigns its own partitions is no member: if one is running, it is stuck."
		}
	}
	owners := workloads(movements)

	type key struct {
		cause        Cause
		topic, owner string
	}
	var order []key
	alike := map[key][]movement{}
	for _, m := range movements {
		owner := owners[m.after.Consumer]
		if hasMembers && m.after.Consumer == "" && !m.committed() { // no member is going to reach it
			owner = workload{}
		}
		for _, cause := range m.causes(isSettled, hasMembers, owner) {
			k := key{cause: cause, topic: m.after.Topic}
			if cause == Stuck || cause == NoCommit {
				k.owner = m.after.Consumer
			}
			if alike[k] == nil {
				order = append(order, k)
			}
			alike[k] = append(alike[k], m)
		}
	}
	for _, k := range order {
		reason := Reason{Cause: k.cause, Topic: k.topic, Owner: k.owner}
		var due []int32 // waiting, although their owners have finished the others
		for _, m := range alike[k] {
			reason.Partitions = append(reason.Partitions, m.after.Partition)
			switch {
			case k.cause == Stuck, k.cause == NoCommit:
				reason.Records = append(reason.Records, m.after.firstUncommitted())
			case (k.cause == CatchingUp || k.cause == Slow) && !m.committed():
				reason.Waiting = append(reason.Waiting, m.after.Partition)
				if !owners[m.after.Consumer].hasMoreToDo {
					due = append(due, m.after.Partition)
				}
			}
		}
		reason.Text = reason.name(reason.Partitions) + ": " + describeCause(k.cause, alike[k], owners, after.at.Sub(before.at))
		if len(reason.Waiting) > 0 {
			reason.Text += " Not moving yet, while the owner works on other partitions: " + reason.name(reason.Waiting) + "."
		}
		if len(due) > 0 {
			reason.Text += " The owner of " + reason.name(due) + " has just finished the others, so look again: it is stuck unless it moves on."
		}
		e.Reasons = append(e.Reasons, reason)
	}
	e.Summary = summarize(after.report, len(e.Reasons) > 0)
	return e
}

// hasKnownTopics is false for a consumer group that has neither an assignment nor a commit.
// Its backlog is zero only because nothing says what it reads.
func (r *Report) hasKnownTopics() bool { return r.isShare || len(r.Rows) > 0 }

// resumePoints returns the next record of each partition in which the group has a commit and a lag.
func resumePoints(movements []movement) (next []NextRecord) {
	for _, m := range movements {
		hasCommit := m.before.available && m.after.available && m.after.Current != nil
		if hasCommit && m.isBehind() && m.after.start < *m.after.End {
			next = append(next, m.after.firstUncommitted())
		}
	}
	return next
}

func groupReasons(before, after Report) []Reason {
	switch {
	case len(after.Members) == 0 && !isRebalancing(after.State):
		return []Reason{{Cause: NoMembers, Text: "The group has no members. Start its consumers, or read their logs."}}
	case after.isShare: // its members come and go without stopping the others
	case after.State == "NotReady":
		return []Reason{{Cause: NotReady, Text: `The group waits for its topics. "barnabas streams-groups describe" lists them.`}}
	case isRebalancing(after.State):
		text := "The group is rebalancing (" + after.State + "). A member that does not poll delays that by up to max.poll.interval.ms."
		return []Reason{{Cause: Rebalancing, Text: text}}
	case isRebalancing(before.State) || !slices.Equal(memberIDs(before), memberIDs(after)):
		text := "The group was rebalancing between the samples. If that recurs, look for members that restart or exceed max.poll.interval.ms."
		return []Reason{{Cause: Rebalancing, Text: text}}
	}
	return nil
}

func isRebalancing(state string) bool {
	return slices.Contains([]string{"PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"}, state)
}

func memberIDs(r Report) (ids []string) {
	for _, m := range r.Members {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return ids
}
