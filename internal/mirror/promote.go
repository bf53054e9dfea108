package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"
)

// sample is what must not change at the source before a promotion.
type sample struct {
	topics  string // the pattern of the request
	ends    map[wire.TopicPartition]int64
	offsets map[plan.GroupPartition]int64
	since   time.Time // when these values were first seen
	change  string    // what distinguished them from the previous ones
}

// after returns next if it is the first sample for its pattern, or has a new or changed offset. Otherwise it
// returns s, whose since then shows how long the source has been quiet.
func (s sample) after(next sample) sample {
	if s.ends == nil || s.topics != next.topics {
		return next
	}
	for tp, end := range next.ends {
		if old, known := s.ends[tp]; !known || old != end {
			next.change = "topic " + tp.Topic + " still gets writes at the source"
			return next
		}
	}
	for key, offset := range next.offsets {
		if old, known := s.offsets[key]; !known || old != offset {
			next.change = "group " + key.Group + " still commits offsets at the source"
			return next
		}
	}
	return s
}

// promote ends the mirroring of the selected topics if promoteLocked finds no obstacle. Otherwise it sets
// LinkStatus.Waiting, or returns an error, as for a paused link. The promotion of a whole link fails over the
// topics that it does not wait for (see required), so those may lack records.
func (m *Manager) promote(ctx context.Context, request Request) ([]LinkStatus, error) {
	link, err := m.begin(ctx, request)
	if err != nil {
		return nil, err
	}
	if link.Finished {
		return m.Status(ctx, request)
	}
	m.runners.update()
	r, waiting := m.runners.get(link.ID), ""
	if link.Paused || r == nil {
		return nil, fmt.Errorf("link %s is paused; resume it first, or use `mirror failover`", link.Name)
	}
	var f *findings
	err = r.syncing.Do(ctx, func() (err error) {
		waiting, err = r.promoteLocked(ctx, request)
		f = r.findings.Load() // the next sync leaves the promoted topics out
		return err
	})
	if err != nil {
		return nil, err
	}
	list, err := m.finalStatus(ctx, link.Name, f)
	if err == nil {
		list[0].Waiting = waiting
	}
	return list, err
}

// promoteLocked makes one attempt at a promotion. It syncs, checks that the topics are complete and that the
// source is quiet, copies the final group offsets, and makes the topics finishing. If it cannot yet, waiting
// says why. The caller holds r.syncing.
func (r *runner) promoteLocked(ctx context.Context, request Request) (waiting string, err error) {
	began, pattern := time.Now(), request.Link.Topics
	f := r.syncLocked(ctx, true)
	selected, err := r.manager.state().SelectTopics(r.link, pattern)
	if err != nil && len(f.failures) == 0 {
		return "", err
	}
	topics := r.required(f, selected, pattern)
	if problems := f.problems(f.concerns(topics, pattern)); len(problems) > 0 {
		return joinSome(problems) + "; if the source is lost, use `mirror failover`", nil
	} else if err != nil {
		return "", err
	}
	if err := r.checkPromotable(f, topics, pattern); err != nil {
		return "", fmt.Errorf("promote changed nothing: %w", err)
	}

	awaitedLetters, err := f.checkFailedJobs(topics)
	if err != nil {
		return "", fmt.Errorf("promote changed nothing: %w", err)
	}

	obstacles := append(r.findIncomplete(ctx, f, topics, pattern), awaitedLetters...)
	if !r.link.Once { // a restore leaves existing topics and groups as they are
		obstacles = slices.Concat(f.findSkipped(pattern), f.findUnread(topics), obstacles)
		if f.offsets.queue.Current() {
			obstacles = append(obstacles, findDiffering(f.differing, topics, request.KeepOffsets)...)
		}
	}
	if len(obstacles) > 0 {
		return joinSome(obstacles), nil
	}
	if request.Quiet > 0 && began.Sub(r.sample.since) < request.Quiet {
		if r.sample.change != "" {
			return r.sample.change, nil
		}
		return fmt.Sprintf("the source must be seen without writes and commits for %v", request.Quiet), nil
	}
	if obstacles := r.copyFinalOffsets(ctx, f, topics, request.KeepOffsets); len(obstacles) > 0 {
		return joinSome(obstacles), nil
	}

	var unawaited []string
	if pattern == "" { // the end of the link also ends the topics that it has not waited for
		unawaited = without(selected, topics)
	}
	shortfalls := r.withPresentLag(ctx, f, unawaited)

	err = r.manager.store.update(ctx, func(next *state.Tree) error {
		link, err := r.current(next)
		if link.Finished {
			return nil
		}
		link.RecordEnd(f.omissions, topics)
		next.Links[link.Name] = link
		r.manager.failOverTopics(next, unawaited, shortfalls, began)
		if !link.IsStandby() { // a migration has no further use for them
			link.Secrets = ""
			link.Encrypted = false
		}

		for _, name := range topics {
			if t := next.Topics[name]; t.State == Mirroring {
				t.Ended = r.manager.stamp(began).UnixMilli()
				next.Topics[name] = t
			}
		}
		if err := r.manager.checkCanFinish(next, selected, f.reports); err != nil {
			return err
		}
		next.End(link, topics, pattern == "")
		return err
	})
	if err == nil {
		r.log.Info("promoted mirrored topics", "topics", len(topics))
	}
	return "", err
}

// withPresentLag returns the reports of the sorted topics, with their lag behind the source's present ends. A leader
// knows only the end of its last fetch, which is long ago under a rate limit. That value stays if the source does not
// respond at once, because a promotion does not wait for these topics.
func (r *runner) withPresentLag(ctx context.Context, f *findings, topics []string) plan.Reports {
	reports := f.reports.Of(topics)
	partitions := slices.DeleteFunc(slices.Collect(maps.Keys(reports)), func(tp wire.TopicPartition) bool {
		_, atSource := f.topics[tp.Topic]
		return !atSource
	})
	if len(partitions) == 0 {
		return reports
	}

	ctx, cancel := context.WithTimeout(ctx, syncInterval)
	defer cancel()
	source, _ := r.source() // syncLocked has opened it
	ends, _ := source.Ends(ctx, partitions)
	for tp, end := range ends {
		if report := reports[tp]; !report.Stopped { // otherwise the offsets stand for other records
			report.SourceEnd, report.Lag = end, max(end-report.End, 0)
			reports[tp] = report
		}
	}
	return reports
}

// checkPromotable returns an error if the source has nothing that a promotion of the topics could wait for. It
// leaves skipped topics to findSkipped, and always accepts a restore.
func (r *runner) checkPromotable(f *findings, topics []string, pattern string) error {
	if r.link.Once || len(f.findSkipped(pattern)) > 0 {
		return nil
	}

	// Deleted topics leave no znode, so only the runner that has removed those can tell a link that has lost all
	// its topics from one with a mistyped pattern.
	if !r.hadTopics.Load() && len(r.manager.state().TopicsOf(r.link.ID, Mirroring, Paused, Finishing, Finished)) == 0 {
		return fmt.Errorf("the link mirrors no topic; check its pattern, and its ACLs at the source. If all its topics "+
			"were deleted, end the link with `barnabas mirror delete --name %s --bootstrap-server HOST:PORT`", problem.Quote(r.link.Name))
	}

	// The required topics include a deleted one only if the link awaits no other.
	deleted := omit(f.deleted, func(name string) bool { return !slices.Contains(topics, name) })
	switch {
	case len(deleted) == 0:
		return nil
	case pattern != "" || len(deleted) < len(topics): // a failover of the others would give up their backlog
		return fmt.Errorf("the topics were deleted at the source (%s); keep their copies with `mirror failover --topics`", joinSome(deleted))
	}
	return fmt.Errorf("the topics were deleted at the source (%s); keep their copies and end the link with "+
		"`barnabas mirror failover --latest --name %s --bootstrap-server HOST:PORT`", joinSome(deleted), problem.Quote(r.link.Name))
}

// checkFailedJobs looks for share groups that would run finished jobs of the topics again, because a failed one holds
// their start offset back. That is an obstacle while its letter is being written, and an error if it has no topic.
func (f *findings) checkFailedJobs(topics []string) (obstacles []string, err error) {
	var withoutTopic []string
	for _, g := range f.groups {
		for _, topic := range slices.Sorted(maps.Keys(g.BehindFailed)) {
			behind := g.BehindFailed[topic]
			text := fmt.Sprintf("share group %s would run up to %s of %s again", g.Name, prose.Count(behind.Finished, "finished job"), topic)
			switch {
			case !slices.Contains(topics, topic):
			case behind.NoTopic:
				withoutTopic = append(withoutTopic, text)
			default:
				obstacles = append(obstacles, text+", until the source has written a dead letter")
			}
		}
	}

	if len(withoutTopic) > 0 {
		return nil, fmt.Errorf("%s, because a failed job waits for a dead-letter topic; give the group one with "+
			"`share-groups create` at the source, or accept that with `mirror failover --latest`", joinSome(withoutTopic))
	}
	return obstacles, nil
}

// without returns the names that are not among the sorted ones.
func without(names, sorted []string) []string {
	return omit(names, func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	})
}

// required returns the selected topics that a promotion waits for. It leaves out those that the source has
// deleted, or that the link's pattern no longer matches. If none would remain, it returns all selected
// topics, unless the promotion ends a whole link of which other topics have ended before.
func (r *runner) required(f *findings, selected []string, pattern string) []string {
	topics := omit(selected, func(name string) bool {
		_, awaited := f.awaited[name]
		return !awaited
	})
	endsLink := pattern == "" && len(r.manager.state().TopicsOf(r.link.ID, Finishing, Finished)) > 0
	if len(topics) == 0 && !endsLink {
		return selected
	}
	return topics
}

// concerns returns a filter for the failures that stop a promotion. A topic's failure does so if the topic is
// among the sorted topics, or if the link should have created it and it matches the pattern. All other
// failures do, except a late recovery point.
func (f *findings) concerns(topics []string, pattern string) func(failure) bool {
	matches, err := state.Matcher(pattern)
	return func(failed failure) bool {
		about := failed.about
		if about.Kind == problem.KindLink { // its recovery point is late, which a promotion does not need
			return false
		}
		if about.Kind != problem.KindTopic || err != nil {
			return true
		}
		_, awaited := f.awaited[about.Name]
		_, required := slices.BinarySearch(topics, about.Name)
		return required || (awaited && matches(about.Name))
	}
}

// copyFinalOffsets applies the latest offsets and deletions in the sorted topics, which are complete. Other
// topics of the link may be behind, but the operator has declared these independent of them. It returns the
// obstacles to the promotion, and releases the deletions only if there are none. It does nothing for a
// restore.
func (r *runner) copyFinalOffsets(ctx context.Context, f *findings, topics []string, keepHigher bool) []string {
	if r.link.Once {
		return nil
	}
	selected := f.reports.Of(topics)
	final := f.offsets
	final.queue.Safe = plan.Snapshot{Offsets: final.queue.Latest}
	outcome, err := r.copyOffsets(ctx, final, plan.ProgressCheck{Reports: selected}, false)
	var last findings
	last.note("copying group offsets", err)
	last.noteCopies(outcome)
	obstacles := append(last.problems(nil), findDiffering(outcome.differing, topics, keepHigher)...)
	replaceable := unreplacedShares(r.manager.state(), final.queue.Latest, topics, outcome)
	if len(obstacles) == 0 && len(replaceable) > 0 && !keepHigher { // after a failure, members need not be the cause
		obstacles = append(obstacles, fmt.Sprintf("share groups have members here from before the topics followed again (%s); "+
			"stop them and wait for their session timeout, or add --keep-offsets if they have moved here", joinSome(replaceable)))
	}
	if len(obstacles) == 0 {
		r.manager.releaseStarts(ctx, selected.Deletable(), selected)
	}
	return obstacles
}

// findUnread returns an obstacle if a group would skip the source's oldest records, which the topics lack.
func (f *findings) findUnread(topics []string) []string {
	obstacles := compare.Claim(f.omissions, nil, topics, false).Obstacles
	if len(obstacles) == 0 {
		return nil
	}
	return []string{joinSome(obstacles) + "; let the group read them there, or move it past them there, or " +
		"copy the topic again if `mirror status` offers that, " +
		"or give them up with `mirror failover --latest`"}
}

// findSkipped returns an obstacle if a topic that matches a pattern was not copied because one of its name
// exists here.
func (f *findings) findSkipped(pattern string) []string {
	matches, _ := state.Matcher(pattern) // SelectTopics has validated it
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(f.skipped)), func(name string) bool {
		return f.skipped[name] != compare.ExistsHere || !matches(name)
	})
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("topics that already exist here were not copied (%s); delete them here, "+
		"or leave them out with `mirror update --topics`", joinSome(names))}
}

// findDiffering returns obstacles if groups would repeat or skip records of the sorted topics. With
// keepHigher, an offset that is further here than at the source is no obstacle.
func findDiffering(differing []OffsetDifference, topics []string, keepHigher bool) (obstacles []string) {
	var higher []string
	for _, d := range differing {
		switch _, selected := slices.BinarySearch(topics, d.Topic); {
		case !selected:
		case d.Here < d.Source:
			obstacles = append(obstacles, d.String()+"; stop its members here, so that the offset can be copied")
		case !keepHigher:
			higher = append(higher, d.String())
		}
	}
	if len(higher) == 0 {
		return obstacles
	}
	return append(obstacles, joinSome(higher)+"; take the source's offsets by stopping the members here, which takes their "+
		"session timeout, and deleting those that remain (`--delete-offsets` of consumer-groups or share-groups), "+
		"or add --keep-offsets if the consumers have moved here")
}

// findIncomplete returns the reasons why the topics cannot be promoted yet: a copy lags, fails or has an open
// transaction, or the source has deleted a topic, still has clients on it, or cannot be read. It updates
// r.sample, which shows whether the source has changed since the last attempt.
func (r *runner) findIncomplete(ctx context.Context, f *findings, topics []string, pattern string) (reasons []string) {
	add := func(format string, args ...any) { reasons = append(reasons, fmt.Sprintf(format, args...)) }
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()

	var partitions []wire.TopicPartition
	for _, name := range topics {
		from, exists := f.topics[name]
		if !exists && r.manager.partitionCount(name, r.manager.state().Topics[name]) > 0 {
			add("topic %s was deleted at the source; keep its copy with `mirror failover --topics`", name)
		}
		for index := range int32(len(from.Partitions)) {
			partitions = append(partitions, wire.TopicPartition{Topic: name, Partition: index})
		}
	}

	source, _ := r.source() // syncLocked has opened it
	ends, err := source.Ends(ctx, partitions)
	if err != nil {
		return append(reasons, "reading the source's end offsets: "+err.Error())
	}

	next := sample{topics: pattern, ends: ends, offsets: map[plan.GroupPartition]int64{}}
	for _, g := range f.groups {
		for _, o := range g.Offsets {
			if _, selected := next.ends[o.TopicPartition]; selected {
				next.offsets[plan.GroupPartition{Group: g.Name, TopicPartition: o.TopicPartition}] = o.Offset
			}
		}
	}

	next.since = time.Now()
	r.sample = r.sample.after(next)
	busy := r.sample.change != "" && r.sample.since.Equal(next.since)
	if busy {
		add("%s", r.sample.change)
	}

	for _, tp := range partitions {
		switch report := f.reports[tp]; {
		case report.Problem != "":
			add("%s: %s", tp, report.Problem)
		case busy: // lag is then expected
		case !report.Copying:
			add("%s is not being copied yet", tp)
		case report.End != next.ends[tp] || !report.Replicated:
			add("%s is replicated up to offset %d of %d", tp, report.End, next.ends[tp])
		case report.OpenTransaction && !r.link.Once:
			add("%s has an open transaction at the source", tp)
		}
	}

	cluster, live := source.(Cluster)
	if !live {
		return reasons
	}
	consumers, err := cluster.Consumers(ctx) // they may commit rarely
	for _, topic := range slices.Sorted(maps.Keys(consumers)) {
		if slices.Contains(topics, topic) {
			add("group %s still consumes %s at the source", consumers[topic], topic)
		}
	}
	if err != nil {
		add("reading the source's groups: %v", err)
	}
	return reasons
}
