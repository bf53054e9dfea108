package clients

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
)

type hostedTopic struct {
	users   atomic.Value
	removed atomic.Bool
}

func (h *hostedTopic) Users() *atomic.Value    { return &h.users }
func (h *hostedTopic) Removed() bool           { return h.removed.Load() }
func (h *hostedTopic) Leaving() []int32        { return nil }
func (h *hostedTopic) WatchedSince() time.Time { return time.Time{} }
func (h *hostedTopic) ID() wire.UUID           { return wire.UUID{} }
func (h *hostedTopic) Replicas() []int32       { return nil }
func (h *hostedTopic) Config() *config.Topic   { return nil }

func (h *hostedTopic) remove() {
	h.removed.Store(true)
	usersOf(h).Release()
}

// topicsFixture is a table of topics with a clock.
type topicsFixture struct {
	*Topics
	table Table
	now   time.Time
}

func newTopicsFixture(maxEntries int) *topicsFixture {
	now := time.Now()
	return &topicsFixture{Topics: NewTopics(TopicsOptions{MaxEntries: maxEntries, IsFilling: func(string) bool { return false }}, now), now: now}
}

func (f *topicsFixture) note(id Identity, role Role, h Hosted, bytes int) {
	visit := f.Visit(f.table.Connect(id, f.now), role, f.now)
	visit.Note(h, bytes)
}

func (f *topicsFixture) describe(h Hosted) TopicReport {
	return f.report(command.Caller{}, "t", h, true, f.now).TopicReport
}

func app(i int) Identity { return Identity{ClientID: fmt.Sprint("app-", i)} }

func TestOnlyTheReadsOfApplicationsAreAUse(t *testing.T) {
	for id, isUse := range map[Identity]bool{
		{ClientID: "billing"}:                       true,
		{ClientID: "42", Broker: true}:              true,
		{ClientID: "broker-service"}:                true,
		{ClientID: "adminclient-billing"}:           true,
		{ClientID: "adminclient-17"}:                false,
		{ClientID: "barnabas-ui"}:                   false,
		{ClientID: "barnabas-mirror-standby"}:       false,
		{ClientID: "broker-1-repair", Broker: true}: false,
	} {
		f, h := newTopicsFixture(10), new(hostedTopic)
		f.note(id, Reads, h, 1)
		f.note(id, Writes, h, 1)

		r := f.describe(h)
		if got := r.ReadMs != Never; got != isUse || r.WrittenMs == Never || len(r.Uses) != 2 || r.Uses[1].Inspects == isUse {
			t.Errorf("%s: report = %+v, want a write, both entries, and a read that is a use: %v", id.ClientID, r, isUse)
		}
	}
}

func TestAFullTableKeepsActiveClientsAndTheTopicsLastUse(t *testing.T) {
	const maxEntries = 100
	f, busy, quiet := newTopicsFixture(maxEntries), new(hostedTopic), new(hostedTopic)
	for i := range 2 * maxEntries {
		f.note(app(i), Writes, busy, 1)
	}
	f.now = f.now.Add(30 * time.Second)
	for i := range 2 * reservedUsers {
		f.note(app(i), Reads, quiet, 1)
	}
	f.note(app(-1), Writes, busy, 1)

	if r := f.describe(busy); len(r.Uses) != maxEntries || r.WrittenMs != 0 || r.UnlistedMs != 0 {
		t.Errorf("entries, written and unlisted = %d, %d, %d; want %d, 0, 0", len(r.Uses), r.WrittenMs, r.UnlistedMs, maxEntries)
	}
	if got := len(f.describe(quiet).Uses); got != reservedUsers {
		t.Errorf("readers of another topic = %d, want %d", got, reservedUsers)
	}

	// Idle clients make room, also for those of another topic.
	f.now = f.now.Add(45 * time.Second)
	f.note(app(0), Writes, busy, 1)
	f.note(app(-1), Reads, quiet, 1)
	if got := f.describe(busy).Uses; len(got) != 1 || got[0].Identity != app(0) {
		t.Errorf("writers after the sweep = %v, want only app-0", got)
	}
	if got := len(f.describe(quiet).Uses); got != reservedUsers+1 {
		t.Errorf("readers after the sweep = %d, want %d", got, reservedUsers+1)
	}

	// The entry that a list remembers from its last request may be among the dropped ones.
	f.now = f.now.Add(time.Hour)
	usersOf(busy).dropLocked(&usersOf(busy).lists[Writes], f.second(f.now))
	f.note(app(0), Writes, busy, 1)
	if got := len(f.describe(busy).Uses); got != 1 {
		t.Errorf("writers after a dropped one returns = %d, want 1", got)
	}
}

func TestATopicHasALimitOfItsOwn(t *testing.T) {
	f, h := newTopicsFixture(50000), new(hostedTopic)
	for i := range 2 * maxUsersOfTopic {
		f.note(app(i), Reads, h, 1)
	}
	if r := f.describe(h); len(r.Uses) != maxUsersOfTopic || r.UnlistedMs == Never {
		t.Errorf("readers = %d, unlisted = %d; want %d, and an age", len(r.Uses), r.UnlistedMs, maxUsersOfTopic)
	}
}

func TestTheRateFollowsTheTraffic(t *testing.T) {
	f, h := newTopicsFixture(10), new(hostedTopic)
	for step := range 2000 {
		f.note(app(0), Writes, h, 100)
		f.now = f.now.Add(100 * time.Millisecond)
		if rate := f.describe(h).Uses[0].Rate; step >= 10 && (rate < 990 || rate > 1010) {
			t.Fatalf("rate after %d requests = %d, want about 1000", step+1, rate)
		}
	}

	f.now = f.now.Add(2 * ratePeriod * time.Second)
	if u := f.describe(h).Uses[0]; u.Rate != 0 || u.IdleMs != 60_000 {
		t.Errorf("rate and idle time after a minute = %d, %d; want 0, 60000", u.Rate, u.IdleMs)
	}
}

func TestRemovedTopicsLeaveNoEntry(t *testing.T) {
	f := newTopicsFixture(20)
	for range 200 {
		h := new(hostedTopic)
		var requests sync.WaitGroup
		for i := range 4 {
			requests.Go(func() { f.note(app(i), Reads, h, 1) })
		}
		requests.Go(func() { f.describe(h) })
		requests.Go(h.remove)
		requests.Wait()
	}
	if entries, topics := f.entries.Load(), len(f.mu.all); entries != 0 || topics != 0 {
		t.Errorf("entries and topics = %d, %d; want none", entries, topics)
	}
}

// A report that took a lock would never return here, and neither would a known client that did.
func TestReportsAndKnownClientsShareNoLock(t *testing.T) {
	f, h := newTopicsFixture(10), new(hostedTopic)
	f.o.Find = func(string) Hosted { return h }
	clients := []*Client{f.table.Connect(app(0), f.now), f.table.Connect(app(1), f.now)}
	noteAll := func() {
		for _, c := range clients {
			visit := f.Visit(c, Writes, f.now)
			visit.Note(h, 1)
		}
	}
	noteAll()

	for _, lock := range []sync.Locker{&f.mu, &usersOf(h).mu, &f.table.mu, &clients[0].mu, &clients[1].mu} {
		lock.Lock()
		defer lock.Unlock()
	}
	if n := testing.AllocsPerRun(100, noteAll); n != 0 {
		t.Errorf("allocations for two known clients = %v, want 0", n)
	}

	caller := command.Caller{MayDescribe: func(_ command.Resource, name string) bool { return name != "secret" }}
	found := f.list(caller, TopicSelection{Topics: []string{"t", "secret"}, Clients: true}, f.now).Topics
	if !slices.EqualFunc(found, []string{"t"}, func(r HostedTopic, name string) bool { return r.Topic == name && len(r.Uses) == 2 }) {
		t.Errorf("report = %+v, want only topic t, with two writers", found)
	}
}
