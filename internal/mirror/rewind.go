package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/mirror/mirrorreq"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

// A failover of a consistent link marks its topics with Rewind. Any controller then has the leaders
// truncate, sets the groups' offsets, and removes the mark. Only then are the final markers appended,
// which abort the transactions that were open at the cut. Every step can be repeated.

const (
	rewindCommand   = "mirror.rewind"
	recommitCommand = "mirror.recommit"

	orLatest = "`--latest` keeps all records that have arrived, and ends exactly-once processing"
	orGiveUp = "`mirror failover --latest` stops going back, and ends exactly-once processing"
)

// errNeedsNoCut makes a failover keep all records, for the reason of Manager.needsNoCut.
var errNeedsNoCut = errors.New("the topics have no transactions")

// unusableCut is the error of a failover that has no point to go back to.
type unusableCut struct{ reason string }

func (e unusableCut) Error() string {
	return fmt.Sprintf("the failover changed nothing: %s. %s", e.reason, orLatest)
}

// requiresCut reports whether an operator has asked for a recent cut, with --consistent or --max-age. The failover
// then changes nothing without one. Any other keeps all records if there is no point that it can go back to.
func requiresCut(link state.LinkNode, request Request) bool {
	return link.Consistent || (request.MaxAge > 0 && !request.AtLastContact)
}

// choosePoint returns the point to which a failover takes the topics back, or nil. The error is
// plan.ErrNotReached if the same request may succeed in a moment.
func (m *Manager) choosePoint(ctx context.Context, link state.LinkNode, request Request, topics []string,
	all plan.Reports) (*plan.RecoveryPoint, error) {
	switch {
	case !link.Consistent && link.Cuts == "" && request.MaxAge > 0:
		return nil, fmt.Errorf("link %s follows no cuts, so it has no cut to go back to", link.Name)
	case request.Latest || len(topics) == 0 || (!link.Consistent && link.Cuts == ""):
		return nil, nil
	case link.Consistent && request.MaxAge <= 0: // going back discards records, so the request must ask for it
		return nil, fmt.Errorf("link %s is consistent, so its failover needs --max-age or --latest", link.Name)
	case !link.FollowsCuts():
		return nil, unusableCut{reason: "the link follows no cuts, because " + link.Cuts.Obstacle()}
	}

	point, err := m.loadPoint(ctx, link.ID)
	if err != nil {
		return nil, fmt.Errorf("reading the recovery point: %w", err)
	}
	if point == nil {
		return nil, unusableCut{reason: "the link has not copied a whole cut yet"}
	}
	if !requiresCut(link, request) && m.needsNoCut(ctx, link, point, all) {
		return nil, errNeedsNoCut
	}

	current := m.state()
	var partitions []wire.TopicPartition
	for _, name := range topics {
		if t := current.Topics[name]; point.Covers(name, t) {
			partitions = append(partitions, m.partitionsOf(name, t)...)
		}
	}
	err = point.CheckFailover(partitions, current.Topics, all)

	age := time.Since(point.Time)
	behind := age
	why := ""
	if request.AtLastContact && !link.Paused { // the source may have run on unseen during a pause
		contact := lastContact(m.findingsOf(link).contact, all, time.Now())
		if contact.IsZero() { // the source may have run until now
			why = "The age counts until now, because the last contact with the source is not known after a restart of the brokers. "
		} else {
			behind = contact.Sub(point.Time)
		}
	}

	isTooOld := request.MaxAge > 0 && behind > request.MaxAge
	losesRecords := func(topic string) bool { return m.previewRewind(point, current, topic, all).SetAside > 0 }
	switch {
	case errors.Is(err, plan.ErrNotReached):
		return nil, err
	case err != nil:
		return nil, unusableCut{reason: fmt.Sprintf("it cannot go back to the last cut (%v)", err)}
	case isTooOld && (requiresCut(link, request) || slices.ContainsFunc(topics, losesRecords)):
		// Only the operator can weigh so many records against whole transactions.
		return nil, fmt.Errorf("the failover changed nothing: the last complete cut is from %s, %v ago, and --max-age is %v. %s"+
			"`--max-age %v` goes back to it, and sets later records aside. %s", point.Time.UTC().Format(time.RFC3339),
			age.Round(time.Second), request.MaxAge, why, SufficientMaxAge(age), orLatest)
	}

	if err := m.checkCoordinators(); err != nil { // the groups could not get the cut's offsets
		return nil, fmt.Errorf("%w, so %w", err, plan.ErrNotReached)
	}
	return point, nil
}

// previewRewind returns what going back to a point would do to a topic now.
func (m *Manager) previewRewind(point *plan.RecoveryPoint, current *state.Tree, name string, all plan.Reports) *mirrorreq.RewindStatus {
	var status mirrorreq.RewindStatus
	t := current.Topics[name]
	if !point.Covers(name, t) {
		return &status
	}

	partitions := m.partitionsOf(name, t)
	if err := point.CheckFailover(partitions, current.Topics, all); err != nil && !errors.Is(err, plan.ErrNotReached) {
		status.Obstacle = err.Error()
		return &status
	}
	for _, tp := range partitions {
		at, _ := point.Position(tp, t)
		status.SetAside += max(all[tp].End-at.End, 0)
	}
	return &status
}

// SufficientMaxAge returns a round limit that accepts a cut of this age for at least five more minutes.
func SufficientMaxAge(age time.Duration) time.Duration {
	return (age + 10*time.Minute).Truncate(5 * time.Minute)
}

// lastContact returns the latest contact with the source that the controller or a reporting leader remembers. It
// returns zero if there is none, as after a restart.
func lastContact(controller time.Time, leaders plan.Reports, now time.Time) time.Time {
	contact := controller
	for _, r := range leaders {
		if r.Silence > 0 {
			contact = latest(contact, now.Add(-r.Silence))
		}
	}
	return contact
}

func (m *Manager) partitionsOf(name string, t state.TopicNode) (partitions []wire.TopicPartition) {
	for index := range m.partitionCount(name, t) {
		partitions = append(partitions, wire.TopicPartition{Topic: name, Partition: index})
	}
	return partitions
}

// rewindTopics takes the next step for all topics that have yet to go back.
func (m *Manager) rewindTopics(ctx context.Context) (err error) {
	current := m.state()
	for id := range current.LinksWithPoints() {
		if names := current.Rewinding(id); len(names) > 0 {
			err = errors.Join(err, m.rewindLink(ctx, current, id, names))
		}
	}
	return err
}

// rewindLink takes the named topics of a link back to its recovery point: first their records, then the
// groups' offsets. If a partition is not there yet, it changes no offset, and a later call goes on.
// names is sorted.
func (m *Manager) rewindLink(ctx context.Context, current *state.Tree, linkID string, names []string) error {
	point, err := m.loadPoint(ctx, linkID)
	if err != nil {
		return err
	}

	// There is nothing to go back to, and the topics must not stay read-only for good.
	if point == nil {
		m.log.Warn("the recovery point was removed; topics keep the records that they have", "topics", joinSome(names))
		return m.endRewind(ctx, current, names, func(name string, t state.TopicNode) state.TopicNode {
			return plan.AbandonCut(t, name, nil, nil)
		})
	}

	progress, err := m.rewindLeaders(ctx, current, linkID, names)
	if err != nil {
		return err
	}
	if !progress.Complete {
		return errors.Join(progress.Failure, m.renewEpochs(ctx, progress.NeedNewEpoch))
	}

	// The mark goes last. Until then the topics are read-only, and any controller repeats these steps.
	if err := m.rewindGroups(ctx, point, names, progress.Ends); err != nil {
		return err
	}

	// This follows the steps that can fail, so that their retries do not remove a group's members again and again.
	if err := m.settleShares(ctx, linkID, progress.Ends); err != nil {
		return err
	}
	return m.endRewind(ctx, current, names, func(name string, t state.TopicNode) state.TopicNode {
		return plan.ReachCut(t, point, progress.TooLate[name])
	})
}

// rewindLeaders has the leaders truncate at the link's recovery point, and returns how far the named topics have come.
func (m *Manager) rewindLeaders(ctx context.Context, current *state.Tree, linkID string, names []string) (plan.RewindProgress, error) {
	responses, err := askAll[plan.Rewound](ctx, m, rewindCommand, linkID)
	if err != nil {
		return plan.RewindProgress{}, err
	}
	var reports []plan.Report
	for _, r := range responses {
		reports = append(reports, r.Report)
	}
	leaders := m.fromLeaders(reports)

	// The partitions come from ZooKeeper. One that a lagging metadata cache lacks would not be waited for.
	var partitions []wire.TopicPartition
	for _, name := range names {
		count, err := m.storedPartitions(ctx, name, current.Topics[name])
		if err != nil {
			return plan.RewindProgress{}, err
		}
		for index := range int32(count) {
			partitions = append(partitions, wire.TopicPartition{Topic: name, Partition: index})
		}
	}

	return plan.AssessRewind(partitions, responses, leaders), nil
}

// rewindGroups commits the point's offsets in the named topics (see recommit). It then lowers the offsets that
// lie beyond ends, where the partitions now end (see serveClamp).
func (m *Manager) rewindGroups(ctx context.Context, point *plan.RecoveryPoint, names []string, ends []Offset) error {
	offsets := point.Offsets(func(topic string) bool {
		_, found := slices.BinarySearch(names, topic)
		return found
	})
	if err := m.recommit(ctx, offsets); err != nil {
		return err
	}

	// A group's offset should not point into what was set aside, even if the cut lacks that group.
	if _, err := askAll[struct{}](ctx, m, clampCommand, split(ends)...); err != nil {
		return err
	}

	// That request has missed the groups of any partition of __consumer_offsets without a leader.
	return m.checkCoordinators()
}

// endRewind removes the Rewind mark from the named topics, so that finishTopics can make them writable, and
// stores the node that outcome returns. It skips a topic that has lost the mark, or has another id or link
// than in before.
func (m *Manager) endRewind(ctx context.Context, before *state.Tree, names []string,
	outcome func(name string, t state.TopicNode) state.TopicNode) error {
	return m.store.update(ctx, func(next *state.Tree) error {
		for _, name := range names {
			t, old := next.Topics[name], before.Topics[name]
			if t.Rewind && t.ID == old.ID && t.LinkID == old.LinkID {
				t.Rewind = false
				next.Topics[name] = outcome(name, t)
			}
		}
		return nil
	})
}

// serveRewind truncates at a link's recovery point the partitions that this broker leads in topics marked with
// Rewind. It reports a partition as TooLate if the point is void for it, if compaction or tiering has passed
// the point, or if the log ends before it.
func (a *Agent) serveRewind(ctx context.Context, linkID string) (list []plan.Rewound, err error) {
	var led []replica.Mirror
	for _, name := range a.state().TopicsOf(linkID, Mirroring, Paused, Finishing) {
		led = append(led, a.led(name, a.state().Topics[name])...)
	}

	if err := a.Refresh(ctx); err != nil { // invariant 2
		return nil, err
	}
	current := a.state()
	point, err := a.loadPoint(ctx, linkID)
	if point == nil || a.state().Zxid != current.Zxid { // the controller asks again
		return nil, err
	}

	for _, p := range led {
		t := current.Topics[p.Topic]
		if !t.Rewind || t.LinkID != linkID {
			continue
		}

		at, void := point.Position(p.TopicPartition, t)
		// A replica that was low on space may have compacted further than the leader that was checked.
		tooLate := void != nil || (at.End > 0 && p.Log().Compaction().Cleaned > at.Stable)
		end := p.Log().EndOffset()
		var failure error
		if !tooLate {
			failure = p.Rewind(at.End)
		}
		if errors.Is(failure, replica.ErrOnlyRemote) {
			tooLate = true
			failure = nil
		}

		if now := p.Log().EndOffset(); now < end {
			a.log.Info("set records aside to go back to the recovery point", "partition", p.String(),
				"old_log_end_offset", end, "log_end_offset", now)
		}
		if failure == nil || errors.Is(failure, replica.ErrEpochInUse) {
			a.rewindFailures.Delete(p.TopicPartition)
		} else {
			a.rewindFailures.Store(p.TopicPartition, fmt.Sprintf("it cannot go back to the cut yet (%v); %s", failure, orGiveUp))
		}

		r := a.reportOn(p, t)
		r.NewEpoch = errors.Is(failure, replica.ErrEpochInUse)
		r.Replicated = r.Replicated && failure == nil
		lacksRecords := p.Log().EndOffset() < at.End
		list = append(list, plan.Rewound{Report: r, TooLate: tooLate || lacksRecords})
	}
	return list, nil
}

// recommit gives the groups the offsets of the cut. A controller may have failed before it applied them, or have
// lowered them after a reset that the cut does not have. A consumer's own higher commit stays, and an offset that
// its group can never store is skipped.
func (m *Manager) recommit(ctx context.Context, offsets plan.GroupOffsets) error {
	byGroup := map[string][]Offset{}
	for key, o := range offsets {
		byGroup[key.Group] = append(byGroup[key.Group], Offset{TopicPartition: key.TopicPartition, Offset: o.Offset, Metadata: o.Metadata})
	}
	if len(byGroup) == 0 {
		return nil
	}
	coordinators, err := m.findCoordinators(ctx, slices.Sorted(maps.Keys(byGroup)))
	if err != nil {
		return err
	}
	byBroker := map[int32][]Group{}
	expected := 0
	for name, list := range byGroup {
		for _, part := range split(list) {
			byBroker[coordinators[name]] = append(byBroker[coordinators[name]], Group{Name: name, Offsets: part})
			expected++
		}
	}
	done, err := askEach[string](ctx, m, recommitCommand, func(broker int32) [][]Group { return split(byBroker[broker]) })
	if len(done) < expected {
		return cmp.Or(err, errNoCoordinator)
	}
	return nil
}

// serveRecommit commits the offsets of a recovery point in the topics that are going back to it, but keeps a
// consumer's own commit unless that is lower. It includes groups with members, as serveClamp does. It returns
// one name for each entry of groups, which recommit counts.
func (a *Agent) serveRecommit(ctx context.Context, groups []Group) (done []string, err error) {
	for _, g := range groups {
		edit := func(committed plan.LocalOffsets, _ bool) (changes []group.StoredOffset) {
			for _, o := range g.Offsets {
				here, exists := committed[o.TopicPartition]
				if next := plan.DecideCopy(plan.OffsetCopy{Offset: o, Previous: -1, Start: -1}, here, exists, true); next != here {
					changes = append(changes, next)
				}
			}
			return changes
		}
		err := a.editOffsetsIn(ctx, g, edit, func(_ State, t state.TopicNode) bool { return t.Rewind })
		if errors.Is(err, wire.GroupIDNotFound) || errors.Is(err, wire.OffsetMetadataTooLarge) {
			a.log.Warn("a group cannot have the offsets of the recovery point", "group", g.Name, "err", err) // no retry would help
		} else if err != nil {
			return nil, fmt.Errorf("group %s: %w", g.Name, err)
		}
		done = append(done, g.Name)
	}
	return done, nil
}
