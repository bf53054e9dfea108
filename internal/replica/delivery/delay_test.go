package delivery

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/testseed"
)

// modelBatch is a batch of a topic with LogAppendTime.
type modelBatch struct {
	first, last int64
	appended    time.Time     // by a right clock
	skew        time.Duration // of the leader that stamped it
	timestamp   int64
	open        bool // its transaction has not ended
	aborted     bool
}

// delayModel is a partition on three brokers, one of which has a wrong clock, and one worker.
type delayModel struct {
	t   *testing.T
	rng *rand.Rand
	c   *config.Group
	now time.Time
	w   window

	skews      [3]time.Duration
	leader     int
	log        []*modelBatch // what retention and compaction have kept
	start, end int64
	delivered  map[int64]bool
}

func (m *delayModel) append() {
	skew := m.skews[m.leader]
	b := &modelBatch{first: m.end, last: m.end + m.rng.Int64N(20), appended: m.now, skew: skew, timestamp: m.now.Add(skew).UnixMilli()}
	b.open = m.rng.IntN(5) == 0
	m.log = append(m.log, b)
	m.end = b.last + 1
}

func (m *delayModel) endTransactions() {
	for _, b := range m.log {
		if b.open {
			b.open, b.aborted = false, m.rng.IntN(2) == 0
		}
	}
}

func (m *delayModel) stableOffset() int64 {
	if i := slices.IndexFunc(m.log, func(b *modelBatch) bool { return b.open }); i >= 0 {
		return m.log[i].first
	}
	return m.end
}

// fetch does what Partition.Acquire does, with a read of at most so many batches.
func (m *delayModel) fetch(batches int) []Range {
	w := &m.w
	if w.start < m.start {
		w.skip(w.start, m.start-1)
		w.tidy()
	}
	a := &acquisition{member: "a", left: 1 + m.rng.Int64N(40), strict: m.rng.IntN(2) == 0, grow: true, c: m.c, now: m.now}
	w.followDelay(m.c, m.now)
	from, ok := w.next(a)
	seen := sighting{end: m.stableOffset(), cluster: m.now.Add(m.skews[m.leader]), at: m.now}

	for _, b := range m.log {
		if b.last < from {
			continue
		}
		if !ok || batches == 0 || b.first >= seen.end || a.left <= 0 || from > w.end {
			break
		}
		batches--

		first := max(from, b.first)
		if b.aborted {
			w.skip(from, b.last)
		} else {
			a.grow = a.grow && (m.c.Delay == 0 || w.admit(m.c, b.last, b.timestamp, seen))
			if from < first {
				w.skip(from, first-1)
			}
			ok = w.take(a, first, b.last)
		}
		from = b.last + 1
	}
	w.tidy()

	if !a.grow && !w.awaitsDelay(m.c, m.now) {
		m.t.Fatalf("offset %d is too young, and the next fetch would read it again", w.end)
	}
	return a.ranges
}

// work fetches once, and finishes what it gets unless it releases that.
func (m *delayModel) work(batches int, kind int8) (gotSome bool) {
	ranges := m.fetch(batches)
	for _, r := range ranges {
		for offset := r.First; offset <= r.Last; offset++ {
			m.checkDelivery(offset)
		}
		if err := m.w.acknowledge("a", []Ack{{r.First, r.Last, []int8{kind}}}, m.c, m.now, new(Counts)); err != nil {
			m.t.Fatal(err)
		}
	}
	return len(ranges) > 0
}

func (m *delayModel) checkDelivery(offset int64) {
	b := m.log[slices.IndexFunc(m.log, func(b *modelBatch) bool { return b.last >= offset })]
	if b.open || b.aborted || offset < b.first {
		m.t.Fatalf("offset %d is delivered, want only committed records: %+v", offset, b)
	}

	// Only a leader whose clock is ahead of the one that stamped the batch may be early.
	least := m.c.Delay - max(0, m.skews[m.leader]-b.skew)
	if age := m.now.Sub(b.appended); age < least && !m.delivered[offset] {
		m.t.Fatalf("age of offset %d at its first delivery = %v, want at least %v", offset, age, least)
	}
	m.delivered[offset] = true
}

func (m *delayModel) step() {
	m.now = m.now.Add(time.Duration(m.rng.IntN(3000)) * time.Millisecond)
	if !m.w.due.IsZero() && !m.w.due.After(m.now) {
		m.w.expire(m.c, m.now, new(Counts))
	}

	switch n := m.rng.IntN(100); {
	case n < 25:
		m.append()
	case n < 30:
		m.endTransactions()
	case n < 32:
		m.leader = m.rng.IntN(len(m.skews))
		m.w = newWindow(m.w.changes(true), m.c, m.now, m.now)
	case n < 35 && len(m.log) > 1: // compaction keeps the last batch
		i := m.rng.IntN(len(m.log) - 1)
		m.log = slices.Delete(m.log, i, i+1)
	case n < 40 && len(m.log) > 1: // retention
		m.log = m.log[1:]
		m.start = m.log[0].first
	case n < 41:
		m.c.Delay = time.Duration(m.rng.IntN(4)) * 30 * time.Second
	case n < 55: // a remote segment arrives in chunks, and the first read finds none
		m.work(m.rng.IntN(3), Accept)
	case n < 60:
		m.work(math.MaxInt, Release)
	default:
		m.work(math.MaxInt, Accept)
	}
}

// drain lets time pass only up to the window's own deadline, as it does for a fetch that waits.
func (m *delayModel) drain() {
	m.endTransactions()
	deadline := m.now.Add(2 * m.c.Delay) // one delay until the leader looks at a timestamp in the future
	for {
		for m.work(math.MaxInt, Accept) {
		}
		if m.w.due.IsZero() || m.w.due.After(deadline) {
			break
		}
		m.now = m.w.due
		m.w.expire(m.c, m.now, new(Counts))
	}

	for _, b := range m.log {
		for offset := b.first; offset <= b.last && !b.aborted; offset++ {
			if !m.delivered[offset] {
				m.t.Fatalf("offset %d is not delivered within two delays of the last append: %+v", offset, b)
			}
		}
	}
}

func TestADelayedJobIsNoEarlierThanTheClocksDifferAndAlwaysComes(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, skew := range []time.Duration{0, 5 * time.Second, -5 * time.Second, 59 * time.Minute, -59 * time.Minute, 365 * 24 * time.Hour} {
		for range 20 {
			m := &delayModel{t: t, rng: rng, c: testConfig(), now: time.Unix(1e9, 0), delivered: map[int64]bool{}}
			m.c.Delay = time.Minute
			m.skews[rng.IntN(len(m.skews))] = skew
			for range 500 {
				m.step()
			}
			m.drain()
		}
	}
}

func TestBatchesWithoutAUsableTimestampWaitOneDelayTogether(t *testing.T) {
	c, now := testConfig(), time.Unix(1e9, 0)
	c.Delay = time.Minute

	for _, timestamp := range []int64{-1, now.Add(time.Hour).UnixMilli(), math.MaxInt64} {
		var w window
		admit := func(offset int64, after time.Duration) bool {
			return w.admit(c, offset, timestamp, sighting{end: 10, cluster: now.Add(after), at: now.Add(after)})
		}
		if admit(0, 0) || admit(0, c.Delay-1) {
			t.Errorf("timestamp %d is admitted before the delay has passed", timestamp)
		}
		for offset := range int64(10) {
			if !w.holdsUndated(c) {
				t.Errorf("timestamp %d: the window may close before offset %d, want it kept", timestamp, offset)
			}
			if !admit(offset, c.Delay) {
				t.Errorf("timestamp %d at offset %d is not admitted after the delay", timestamp, offset)
			}
			w.skip(offset, offset)
		}
		if w.holdsUndated(c) {
			t.Errorf("timestamp %d: the window is kept after the last such batch, want it free to close", timestamp)
		}
	}
}

func TestAChangedDelayMovesTheWakeUp(t *testing.T) {
	c, now, w := testConfig(), time.Unix(1e9, 0), window{}
	c.Delay = time.Hour
	w.admit(c, 0, now.UnixMilli(), sighting{end: 1, cluster: now, at: now})

	for _, c.Delay = range []time.Duration{time.Minute, 2 * time.Hour} {
		w.followDelay(c, now)
		if got := w.due.Sub(now); got != c.Delay {
			t.Errorf("wake-up after %v, want %v", got, c.Delay)
		}
	}
}
