package history

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

const checkInterval = 10 * time.Second

var ordersPartition = wire.TopicPartition{Topic: "orders"}

// groupWorld has one partition, its leader, and groups that read it. Its steps are the checks of a groupForecast.
type groupWorld struct {
	t        *testing.T
	forecast *groupForecast
	peer     *groupForecast // another broker's, which coordinates no group
	now      time.Duration
	wallSkew time.Duration // of the coordinator's wall clock

	config  config.Topic
	topicID wire.UUID
	offsets []worldOffset
	start   int64
	skips   skipLog
	// The leader sets these in its backlogs, unless it is silent.
	isSilent, isCopy, isBusy bool
	deleted                  int64
	leaderStart              time.Duration // before which the leader knows no ages

	groups []*worldGroup
	// betweenSamples, if set, runs after a check has sampled the groups, and before it asks the leader.
	betweenSamples func()
	raised         map[problem.Code]bool // at any time
	recorded       int64                 // the lost records in the events of all coordinators
}

type worldOffset struct {
	writtenAt time.Duration
	isRecord  bool // and not a marker or an aborted record
}

type worldGroup struct {
	group.Progress
	w  *groupWorld
	at group.Position
}

// newGroupWorld returns a world whose first group has committed offset 0 of the empty partition, and has no members.
func newGroupWorld(t *testing.T, retention time.Duration) (*groupWorld, *worldGroup) {
	w := &groupWorld{
		t: t, forecast: newGroupForecast(realTime), peer: newGroupForecast(realTime), raised: map[problem.Code]bool{},
		config: config.Topic{Delete: true, RetentionMs: retention.Milliseconds(), RetentionBytes: -1},
	}
	return w, w.addGroup("billing")
}

func (w *groupWorld) addGroup(id string) *worldGroup {
	g := &worldGroup{w: w, ID: id}
	g.commit(0)
	w.groups = append(w.groups, g)
	return g
}

func (w *groupWorld) wall() time.Time {
	return time.UnixMilli(1_800_000_000_000).Add(w.now + w.wallSkew)
}
func (w *groupWorld) end() int64 { return int64(len(w.offsets)) }

func (w *groupWorld) write(records int) {
	w.offsets = append(w.offsets, slices.Repeat([]worldOffset{{w.now, true}}, records)...)
}

func (w *groupWorld) writeHidden(offsets int) {
	w.offsets = append(w.offsets, slices.Repeat([]worldOffset{{w.now, false}}, offsets)...)
}

func (w *groupWorld) writeOne() { w.write(1) }

func (g *worldGroup) join(client string) {
	g.Clients, g.Subscribed = []string{client}, []string{"orders"}
}
func (g *worldGroup) leave()   { g.Clients, g.Subscribed = nil, nil }
func (g *worldGroup) catchUp() { g.commit(g.w.end()) }

func (g *worldGroup) commit(offset int64) {
	g.at = group.Position{TopicPartition: ordersPartition, TopicID: g.w.topicID, Offset: offset, CommittedAt: g.w.wall().UnixMilli()}
}

// fetchDeleted is a member's fetch below the log's start.
func (g *worldGroup) fetchDeleted(offset int64) {
	g.w.skips.add(ordersPartition, skip{Client: g.Clients[0], Offset: offset, Start: g.w.start}, g.w.monotonic())
}

func (w *groupWorld) monotonic() time.Time { return time.Unix(0, 0).Add(w.now) }

// run checks for a while, and takes some steps before each check.
func (w *groupWorld) run(d time.Duration, steps ...func()) {
	for until := w.now + d; w.now < until; {
		w.now += checkInterval
		for _, step := range steps {
			step()
		}
		for w.start < w.end() && (w.now-w.offsets[w.start].writtenAt).Milliseconds() > w.config.RetentionMs {
			w.start++
		}
		w.check()
	}
}

// every returns a step that runs once in each period.
func (w *groupWorld) every(period time.Duration, step func()) func() {
	return func() {
		if w.now%period == 0 {
			step()
		}
	}
}

func (w *groupWorld) check() {
	w.skips.expire(w.monotonic().Add(-skipTime))
	var samples []group.Progress
	for _, g := range w.groups {
		sample := g.Progress
		sample.Positions = []group.Position{g.at}
		samples = append(samples, sample)
	}
	queries := w.forecast.observe(samples, true, w.now, w.wall().UnixMilli())
	w.forecast.reviewLosses(func(string) bool { return true })
	if w.betweenSamples != nil {
		w.betweenSamples()
	}

	backlogs := make([]backlog, len(queries))
	for i, q := range queries {
		if !w.isSilent && q.Offset >= 0 {
			backlogs[i] = w.describe(q)
		}
	}
	for _, l := range w.forecast.judge(backlogs) {
		w.recorded += l.records
	}
	for _, p := range w.problems() {
		w.raised[p.Code] = true
	}
}

func (w *groupWorld) problems() []problem.Problem {
	return slices.Concat(w.forecast.problems(), w.forecast.lossProblems())
}

// copyHandover has one broker ask another.
func (w *groupWorld) copyHandover(from, to *groupForecast) {
	var h handover
	encoded, err := json.Marshal(from.handover())
	if err = errors.Join(err, json.Unmarshal(encoded, &h)); err != nil {
		w.t.Fatal(err)
	}
	to.setTime(w.now, w.wall().UnixMilli())
	to.adopt(&h)
}

// moveGroups makes the peer the coordinator. The previous one restarts, and becomes the peer.
func (w *groupWorld) moveGroups() {
	w.copyHandover(w.forecast, w.peer)
	w.forecast, w.peer = w.peer, newGroupForecast(realTime)
	w.copyHandover(w.forecast, w.peer)
}

func (w *groupWorld) describe(q query) backlog {
	b := backlog{Known: true, Searched: true, Start: w.start, End: w.end(), IsCopy: w.isCopy, IsBusy: w.isBusy, Deleted: w.deleted}
	b.Skips = w.skips.claim(ordersPartition, q.Group, q.Claims, w.monotonic(), claimTime)
	for b.First = max(q.Offset, w.start); b.First < b.End; b.First++ {
		if first := w.offsets[b.First]; first.isRecord {
			b.Age = q.ageOf(b.First, w.now-max(first.writtenAt, w.leaderStart)+time.Millisecond)
			break
		}
	}

	const recordBytes = 100
	b.Raise = raiseRetention(&w.config, b.Age, 0, (b.End-b.First)*recordBytes)
	return b
}

// restart gives the coordinator a forecast that knows nothing.
func (w *groupWorld) restart() {
	w.forecast = newGroupForecast(realTime)
	w.forecast.setTime(w.now, w.wall().UnixMilli())
}

// want checks the present problems, each of which begins as "CODE: CAUSE" does.
func (w *groupWorld) want(beginnings ...string) {
	w.t.Helper()
	var got []string
	for _, p := range w.problems() {
		got = append(got, string(p.Code)+": "+p.Cause)
	}
	slices.Sort(got)
	if !slices.EqualFunc(got, beginnings, strings.HasPrefix) {
		w.t.Errorf("problems after %v = %q, want %q", w.now, got, beginnings)
	}
}

func (w *groupWorld) wantNoneSoFar() {
	w.t.Helper()
	if len(w.raised) > 0 {
		w.t.Errorf("problems within %v = %v, want none", w.now, slices.Sorted(maps.Keys(w.raised)))
	}
}
