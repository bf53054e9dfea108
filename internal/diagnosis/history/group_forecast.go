package history

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"barnabas/internal/coordinator/group"
)

const (
	stallTime   = 10 * time.Minute
	serviceTime = 6 * time.Hour // a group that has run this long is no batch job
	abandonTime = 3 * day
	lossTime    = day // for which a loss is a problem
	// restartTime is for how long a group without members still counts as having some, since a
	// consumer that crashes in a loop is often absent.
	restartTime = time.Minute
	// behindTime is the age of a record from which a commit that leaves it waiting has not caught up.
	behindTime = 30 * time.Second
	// longestStep bounds what one check adds to a wait. No group can commit while its coordinator is paused.
	longestStep = 30 * time.Second
	// handoverTime is the age of a commit from which another coordinator has seen it, if it is new to this one.
	handoverTime = time.Minute

	// never is before all times of a forecast, and far enough from the limit for a subtraction.
	never = time.Duration(math.MinInt64 / 2)
)

// groupForecast decides which groups are stalled, near their retention, or have lost records. It has no clock and
// does no I/O. Each check calls observe with the groups, and then judge with the leaders' responses.
//
// Its times are those of a monotonic clock, so a wall clock that jumps neither raises nor ends a problem.
type groupForecast struct {
	scaled    func(time.Duration) time.Duration
	now       time.Duration
	wallMs    int64         // now, by the cluster's clock
	checkedAt time.Duration // the latest check
	step      time.Duration // since the one before
	groups    map[string]*watchedGroup
	sampled   []*watchedGroup // in the latest check, in the order of its queries

	// These are by group, and include the copies from other brokers. See group_handover.go.
	losses map[string]map[string]lossTotal // and by topic
	notes  map[string]groupNote
}

type watchedGroup struct {
	id        string
	sampledAt time.Duration
	positions []position // in the order of comparePartitions

	isShare, isSelfAssigned bool
	hasMembers              bool
	isService               bool             // it has had members for serviceTime without a break
	joinedAt, lastMemberAt  time.Duration    // the first and the latest check of its latest time with members
	clients                 []string         // of the latest members
	commits                 [2]time.Duration // the checks that found its last two commits, the older first
	rebalances              int64
	deleted                 map[int32]int64 // a share group's latest backlog.Deleted, by leader
}

// position is a group's state in a partition.
type position struct {
	group.Position
	previous int64 // the offset one check earlier
	// settled is the offset below which the group can lose nothing more. The offsets between the commit and
	// this one have no records, as the marker that ends a transaction, or their loss has been counted.
	settled     int64
	start       int64 // of the log, as of the previous check; negative if that is unknown
	firstRecord int64 // the latest offset at which a record was seen waiting
	claims      []int64
	oldest      waitingRecord // as of the latest search

	activeAt time.Duration // when the group last committed in the topic, or had members that read it
	waited   time.Duration // for how long records have waited for a commit that was expected

	// These are kept while the leader does not respond, so that its silence ends no problem.
	unread    int64
	raise     []string // as in backlog, if the group is near the retention
	isStalled bool

	isUnknown bool // the latest sample lacked the offset
	hasMoved  bool // no backlog has been searched since the offset changed
	isBehind  bool // the group did not catch up with its last commit
	isLeft    bool // the members have stopped subscribing to the topic, and the offset is left over
	// isInherited means that another coordinator has watched the position, and this one has not yet looked for a loss.
	isInherited bool
}

func newGroupForecast(scaled func(time.Duration) time.Duration) *groupForecast {
	return &groupForecast{
		scaled: scaled, groups: map[string]*watchedGroup{},
		losses: map[string]map[string]lossTotal{}, notes: map[string]groupNote{},
	}
}

func (f *groupForecast) setTime(now time.Duration, wallMs int64) { f.now, f.wallMs = now, wallMs }

// isWithin reports whether a time is less than a period ago.
func (f *groupForecast) isWithin(period, at time.Duration) bool { return f.now-at < f.scaled(period) }

func (f *groupForecast) rebalances(id string) int64 {
	if g := f.groups[id]; g != nil {
		return g.rebalances
	}
	return 0
}

// observe takes the groups at a time, and returns what to ask the leaders. Unless the samples are complete,
// a group that they lack keeps its state. wallMs is now by the clock that stamps commits.
func (f *groupForecast) observe(samples []group.Progress, isComplete bool, now time.Duration, wallMs int64) []query {
	f.setTime(now, wallMs)
	f.checkedAt, f.step = now, min(now-f.checkedAt, f.scaled(longestStep))
	f.sampled = f.sampled[:0]
	queries := make([]query, 0, len(samples))
	for i := range samples {
		sample := &samples[i]
		if strings.HasPrefix(sample.ID, "console-consumer-") {
			sample.Positions = nil // somebody looked at a topic, and will not be back
		}

		g := f.groups[sample.ID]
		if g == nil {
			g = f.takeOver(sample.ID)
			f.groups[sample.ID] = g
		}
		f.observeMembers(g, sample)
		f.observePositions(g, sample, wallMs)
		f.sampled = append(f.sampled, g)
		for j := range g.positions {
			queries = append(queries, g.queryFor(&g.positions[j], f.step))
		}
	}

	if isComplete {
		maps.DeleteFunc(f.groups, func(_ string, g *watchedGroup) bool { return g.sampledAt != now })
	}
	f.expireLosses()
	return queries
}

func (f *groupForecast) observeMembers(g *watchedGroup, sample *group.Progress) {
	hadMembers := g.hasMembers
	g.sampledAt, g.rebalances = f.now, sample.Rebalances
	g.isShare, g.isSelfAssigned, g.hasMembers = sample.IsShare, sample.SelfAssigned, len(sample.Clients) > 0
	if !g.hasMembers {
		return
	}

	if !hadMembers {
		g.joinedAt = f.now
	}
	g.lastMemberAt, g.clients = f.now, sample.Clients
	g.isService = g.isService || !f.isWithin(serviceTime, g.joinedAt)
}

// comparePartitions tells a topic from an earlier one of its name, whose offsets mean nothing in it.
func comparePartitions(a, b group.Position) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), bytes.Compare(a.TopicID[:], b.TopicID[:]))
}

func (f *groupForecast) observePositions(g *watchedGroup, sample *group.Progress, wallMs int64) {
	slices.SortFunc(sample.Positions, comparePartitions)
	f.alignPositions(g, sample.Positions, wallMs)

	hasCommitted := false
	for i, sampled := range sample.Positions {
		p := &g.positions[i]
		if p.isUnknown = sampled.Offset < 0; p.isUnknown {
			p.isLeft = p.isLeft || !g.isShare // a consumer commits -1 to have no offset
			continue
		}

		hasMoved := p.Offset >= 0 && (sampled.Offset != p.Offset || sampled.Finished != p.Finished)
		// A share group's start offset also moves when the leader drops deleted records, so only its members count.
		if !g.isShare && (hasMoved || sampled.CommittedAt != p.CommittedAt) {
			hasCommitted, p.activeAt = true, f.now
			p.isLeft = p.isLeft && !hasMoved
		}
		if len(sample.Subscribed) > 0 {
			_, isRead := slices.BinarySearch(sample.Subscribed, p.Topic)
			p.isLeft = !isRead
		}
		if g.hasMembers && !p.isLeft {
			p.activeAt = f.now
		}

		// A reset to an offset that was deleted long ago loses nothing.
		if sampled.Offset < p.Offset {
			p.settled = p.start
		}
		if hasMoved {
			p.hasMoved, p.waited, p.isStalled = true, 0, false
		}
		p.previous, p.Position = p.Offset, sampled
	}

	if hasCommitted {
		g.commits = [2]time.Duration{g.commits[1], f.now}
	}
}

// alignPositions gives a group one position for each sampled one, in the same order.
func (f *groupForecast) alignPositions(g *watchedGroup, sampled []group.Position, wallMs int64) {
	compare := func(p position, s group.Position) int { return comparePartitions(p.Position, s) }
	if slices.CompareFunc(g.positions, sampled, compare) == 0 {
		return
	}

	known := g.positions
	g.positions = make([]position, len(sampled))
	for i, s := range sampled {
		if at, found := slices.BinarySearchFunc(known, s, compare); found {
			g.positions[i] = known[at]
			continue
		}
		activeAt := f.timeOfCommit(s.CommittedAt, wallMs)
		g.positions[i] = position{Position: s, start: -1, firstRecord: -1, activeAt: activeAt, hasMoved: true}
		g.positions[i].isInherited = f.now-activeAt > handoverTime // not scaled, since a busy test's checks are late
		g.commits[1] = max(g.commits[1], activeAt)
	}
}

// timeOfCommit converts the time of a commit that preceded the group's first sample. One from the future
// was stamped by a wrong clock, and must not keep an abandoned group watched.
func (f *groupForecast) timeOfCommit(committedMs, wallMs int64) time.Duration {
	agoMs := wallMs - committedMs
	if committedMs <= 0 || agoMs < -time.Minute.Milliseconds() || agoMs > abandonTime.Milliseconds() {
		return never
	}
	return f.now - time.Duration(max(0, agoMs))*time.Millisecond
}

func (g *watchedGroup) queryFor(p *position, step time.Duration) query {
	q := query{Topic: p.Topic, Partition: p.Partition, Offset: max(p.Offset, p.settled), IsShare: g.isShare, Claims: p.claims}
	if p.isUnknown || p.isLeft {
		q.Offset = -1
	}
	if p.oldest.Age > 0 {
		q.Oldest = waitingRecord{Offset: p.oldest.Offset, Age: p.oldest.Age + step}
	}
	if g.isShare || len(p.claims) > 0 {
		q.Group = g.id
	}
	return q
}

// judge takes a backlog for each query of the latest observe, and returns the losses that are new.
func (f *groupForecast) judge(backlogs []backlog) (losses []loss) {
	for _, g := range f.sampled {
		own := backlogs[:len(g.positions)]
		backlogs = backlogs[len(own):]

		// A worker that takes an hour for one job also leaves the queue's other partitions waiting.
		isBusy := g.hasMembers && slices.ContainsFunc(own, func(b backlog) bool { return b.IsBusy })
		for i := range g.positions {
			if l := f.judgePosition(g, &g.positions[i], &own[i], isBusy); l.records > 0 {
				losses = append(losses, l)
			}
		}
	}

	for _, l := range losses {
		f.addLoss(l)
	}
	return losses
}

func (f *groupForecast) judgePosition(g *watchedGroup, p *position, b *backlog, isBusy bool) loss {
	// On a standby, a group without members stands where the link has left it, and that may be paused.
	isCopied := b.IsCopy && !f.isWithin(restartTime, g.lastMemberAt)
	if p.isLeft || isCopied || !f.isWithin(abandonTime, p.activeAt) {
		p.unread, p.raise, p.isStalled, p.waited = 0, nil, false, 0
		if g.isShare {
			g.countDropped(b)
		} else {
			p.settle(b)
		}
		return loss{}
	}
	if !b.Known {
		return loss{}
	}

	p.unread = max(0, b.End-max(p.Offset, b.Start)-int64(p.Finished))
	if b.Searched {
		f.judgeWait(g, p, b, isBusy)
	}

	l := loss{group: g.id, topic: p.Topic}
	if g.isShare {
		l.records = g.countDropped(b)
		if g.positions[0].Topic != g.positions[len(g.positions)-1].Topic {
			l.topic = "" // leaders count by group
		}
		return l
	}
	l.records = f.countSkipped(g, p, b)
	passed := f.countPassed(g, p, b)

	// The previous coordinator may have recorded this loss after its last note. So it is no new event.
	if p.isInherited && passed > 0 {
		f.addLoss(loss{group: g.id, topic: p.Topic, records: passed})
	} else {
		l.records += passed
	}
	p.isInherited = false
	p.settle(b)
	return l
}

// isRunning reports whether a group's consumers may have read more than they have committed.
func (f *groupForecast) isRunning(g *watchedGroup) bool {
	commitsRegularly := f.isWithin(stallTime, g.commits[1]) && f.isWithin(2*stallTime, g.commits[0])
	return g.hasMembers || g.isSelfAssigned && commitsRegularly
}

func (f *groupForecast) isStuck(p *position) bool { return p.waited >= f.scaled(stallTime) }

// judgeWait decides whether a position is stalled or near the retention.
func (f *groupForecast) judgeWait(g *watchedGroup, p *position, b *backlog, isBusy bool) {
	p.oldest = waitingRecord{Offset: b.First, Age: b.Age}

	// The wait counts only while a commit is expected. A nightly job's records have waited for a day when it starts.
	isExpected := g.isService || f.isWithin(restartTime, g.lastMemberAt)
	switch {
	case b.Age == 0 && !g.isShare && max(p.Offset, p.settled) < b.Start:
		// What waited has been deleted. countPassed needs the wait for another check.
	case b.Age == 0 || isBusy:
		p.waited = 0
	case isExpected && !p.hasMoved:
		p.waited += f.step
	}
	p.isStalled = isExpected && f.isStuck(p) && b.Age >= f.scaled(stallTime)

	// What a running group reads between two commits can be most of a short retention, so it must also lag.
	isRunning := f.isRunning(g)
	if p.hasMoved || !isRunning {
		p.hasMoved, p.isBehind = false, b.Age >= f.scaled(behindTime)
	}
	p.raise = nil
	if !isRunning || p.isBehind || f.isStuck(p) {
		p.raise = b.Raise
	}
}

// countPassed is the coordinator's witness of a loss: a commit below the log's start.
func (f *groupForecast) countPassed(g *watchedGroup, p *position, b *backlog) int64 {
	// What was deleted while another coordinator watched has been counted, or it had no records, as an aborted tail.
	isCounted := p.isInherited || f.losses[g.id][p.Topic].Records > 0
	if isCounted && p.start < 0 {
		p.settled = max(p.settled, b.Start)
	}

	// A running consumer may hold the deleted records. If it lacks some, the leader sees it ask for them.
	if p.InTransaction || f.isRunning(g) && !f.isStuck(p) {
		return 0
	}

	// Streams purges a topic up to a commit that may be newer than this check's sample. The start
	// of the previous check was read before that sample.
	return p.lose(p.Offset, min(p.start, b.Start))
}

// countSkipped is the leader's witness of a loss: a fetch below the log's start. See skip_claims.go.
func (f *groupForecast) countSkipped(g *watchedGroup, p *position, b *backlog) (records int64) {
	claimed := p.claims
	p.claims = nil
	for _, s := range b.Skips {
		isOfMember := f.isWithin(restartTime, g.lastMemberAt) &&
			slices.ContainsFunc(g.clients, func(id string) bool { return shortClientID(id) == s.Client })
		if slices.Contains(claimed, s.ID) || isOfMember && p.previous <= s.Offset {
			p.claims = append(p.claims, s.ID)
		}
		if !s.IsAwarded {
			continue
		}

		// The leader lists a single offset only if it was no marker.
		if s.Start-s.Offset == 1 {
			p.firstRecord = s.Offset
		}
		records += p.lose(s.Offset, s.Start)
	}
	return records
}

// countDropped returns what a leader has dropped of a share group's records since its previous response.
func (g *watchedGroup) countDropped(b *backlog) int64 {
	if !b.Known {
		return 0
	}
	if g.deleted == nil {
		g.deleted = map[int32]int64{}
	}

	// What a leader reports first may be of any age.
	before, isKnown := g.deleted[b.Leader]
	g.deleted[b.Leader] = b.Deleted
	if !isKnown {
		return 0
	}
	return max(0, b.Deleted-before)
}

// lose returns how many records between two offsets are lost and were not counted before.
func (p *position) lose(from, to int64) int64 {
	from = max(from, p.settled)
	if to <= from {
		return 0
	}
	p.settled = to

	// Most clients commit the offset of the marker that follows a transaction's last record.
	if to-from == 1 && p.firstRecord != from {
		return 0
	}
	return to - from
}

// settle notes where the log starts, and which offsets after the commit have no records.
func (p *position) settle(b *backlog) {
	if !b.Known {
		return
	}
	p.start = b.Start
	p.settled = min(p.settled, b.End) // a truncated log uses its offsets again

	// A search from below the start says nothing of the deleted offsets. An open claim is about earlier ones.
	if !b.Searched || max(p.Offset, p.settled) < b.Start || len(p.claims) > 0 {
		return
	}
	if b.Age > 0 {
		p.firstRecord = b.First
	}
	if b.First > p.Offset {
		p.settled = max(p.settled, b.First)
	}
}
