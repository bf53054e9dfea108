package delivery

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/testseed"
)

func testConfig() *config.Group {
	return &config.Group{LockDuration: time.Minute, DeliveryLimit: 5, MaxLocks: 100, Renew: true, MaxBackoff: time.Hour}
}

// fetchBatches takes from a log whose batches have size records each.
func fetchBatches(w *window, a *acquisition, size int64) []Range {
	for from, ok := w.next(a); ok && a.left > 0; from += size - from%size {
		ok = from <= w.end && w.take(a, from, from+size-from%size-1)
	}
	w.tidy()
	return a.ranges
}

func TestRandomMembersKeepTheInvariants(t *testing.T) {
	seed := testseed.New(t)
	rng, c, now := rand.New(rand.NewPCG(seed, 0)), testConfig(), time.Unix(0, 0)
	c.Backoff = time.Second
	var w window
	owners, deliveries, accepted, size := map[int64]string{}, map[int64]int16{}, map[int64]bool{}, 1+rng.Int64N(300)
	for range 5000 {
		member := strconv.Itoa(rng.IntN(4))
		switch now = now.Add(time.Duration(rng.IntN(300)) * time.Millisecond); rng.IntN(20) {
		case 0:
			w.release(member, c, now, new(Counts))
		case 1:
			w.expire(c, now, new(Counts))
		case 2, 3, 4, 5:
			a := &acquisition{member: member, left: 1 + rng.Int64N(40), strict: rng.IntN(2) == 0, grow: true, c: c, now: now}
			for _, r := range fetchBatches(&w, a, size) {
				for o := r.First; o <= r.Last; o++ {
					if deliveries[o]++; accepted[o] || deliveries[o] != r.Deliveries || r.Deliveries > c.DeliveryLimit {
						t.Fatalf("offset %d: delivery %d is reported as %d; accepted: %t", o, deliveries[o], r.Deliveries, accepted[o])
					}
					owners[o] = member
				}
			}
			if a.strict && a.left < 0 {
				t.Fatalf("%d records too many", -a.left)
			}
		default:
			if len(w.spans) == 0 {
				continue
			}
			s, kind := w.spans[rng.IntN(len(w.spans))], int8(1+rng.IntN(4))
			first := s.First + rng.Int64N(s.size())
			ack := Ack{first, first + rng.Int64N(4), []int8{kind}}
			for o := ack.First; o <= ack.Last && (o > ack.First || w.acknowledge(member, []Ack{ack}, c, now, new(Counts)) == nil); o++ {
				if owners[o] != member || accepted[o] {
					t.Fatalf("member %s acknowledged offset %d of %s", member, o, owners[o])
				}
				accepted[o] = kind == Accept
			}
		}
		if w.unfinished > 2*int64(c.MaxLocks) || int64(len(w.spans)) > 2*w.unfinished {
			t.Fatalf("%d spans for %d unfinished records", len(w.spans), w.unfinished)
		}
	}
	if w.start == 0 {
		t.Error("start of the window = 0, want some records finished")
	}
}

func TestAStuckRecordCostsOneSpan(t *testing.T) {
	c, now, w := testConfig(), time.Unix(0, 0), window{}
	fetchBatches(&w, &acquisition{member: "stuck", left: 1, strict: true, grow: true, c: c, now: now}, 50)
	for w.end < 100_000 {
		r := fetchBatches(&w, &acquisition{member: "a", left: 50, grow: true, c: c, now: now}, 50)[0]
		if err := w.acknowledge("a", []Ack{{r.First, r.Last - 1, []int8{Accept}}, {r.Last, r.Last, []int8{Reject}}}, c, now, new(Counts)); err != nil {
			t.Fatal(err)
		}
	}
	if len(w.spans) != 2 || cap(w.spans) > 16 || w.start != 0 {
		t.Errorf("start %d, capacity %d: %+v", w.start, cap(w.spans), w.spans)
	}
}

func TestAPoisonRecordTakesNoNeighborToTheLimit(t *testing.T) {
	const poison = 37
	c, now, w, n := testConfig(), time.Unix(0, 0), window{}, new(Counts)
	for w.start < 100 {
		a := &acquisition{member: "a", left: 100, grow: w.end == 0, c: c, now: now}
		for _, r := range fetchBatches(&w, a, 100) {
			if r.First <= poison && poison <= r.Last {
				w.release("a", c, now, n) // the consumer crashes
				break
			}
			w.acknowledge("a", []Ack{{r.First, r.Last, []int8{Accept}}}, c, now, n)
		}
	}
	if n.Exhausted != 1 {
		t.Errorf("%d records reached the limit", n.Exhausted)
	}
}

func TestBackoffDoublesUpToItsBound(t *testing.T) {
	c, now := &config.Group{Backoff: time.Second, MaxBackoff: 5 * time.Second}, time.Unix(0, 0)
	for deliveries, want := range map[int16]time.Duration{1: 1, 2: 2, 3: 4, 4: 5, 30000: 5} {
		if got := redeliverAt(deliveries, c, now).Sub(now); got != want*time.Second {
			t.Errorf("backoff after %d deliveries = %v, want %v", deliveries, got, want*time.Second)
		}
	}
}

// KAFKA-18084, KAFKA-19476: a lock expires while the write of an acknowledgement is
// pending, and that write fails.
func TestAFailedWriteIsRepeatedAndNotRolledBack(t *testing.T) {
	c, now, w := testConfig(), time.Unix(0, 0), window{}
	fetchBatches(&w, &acquisition{member: "a", left: 10, grow: true, c: c, now: now}, 10)
	w.acknowledge("a", []Ack{{4, 6, []int8{Accept}}}, c, now, new(Counts))
	w.changes(false) // lost
	now = now.Add(c.LockDuration)
	w.expire(c, now, new(Counts))
	restored := newWindow(w.changes(true), c, now, now)
	for _, w := range []*window{&w, &restored} {
		got := fetchBatches(w, &acquisition{member: "b", left: 7, grow: true, c: c, now: now}, 10)
		if len(got) != 2 || got[0] != (Range{0, 3, Acquired, 2}) || got[1] != (Range{7, 9, Acquired, 2}) {
			t.Errorf("acquired ranges = %+v, want 0 to 3 and 7 to 9, each in its second delivery", got)
		}
	}
}

func TestALastAttemptWaitsBrieflyForAMemberWithoutLocks(t *testing.T) {
	c, now := testConfig(), time.Unix(0, 0)
	w := newWindow(Stored{Ranges: []Range{{0, 1, Available, c.DeliveryLimit - 1}}}, c, now, now)
	fetch := func(member string, busy bool, want Range) {
		t.Helper()
		got := fetchBatches(&w, &acquisition{member: member, busy: busy, left: 8, grow: true, c: c, now: now}, 10)
		if len(got) != 1 || got[0] != want {
			t.Fatalf("ranges acquired by %s = %+v, want %+v", member, got, want)
		}
	}
	fetch("busy", true, Range{2, 9, Acquired, 1})
	fetch("idle", false, Range{0, 0, Acquired, c.DeliveryLimit})
	now = w.due
	w.expire(c, now, new(Counts))
	fetch("busy", true, Range{1, 1, Acquired, c.DeliveryLimit})
}

func TestWaitingDeadLettersFitIntoASnapshot(t *testing.T) {
	c, now, w := testConfig(), time.Unix(0, 0), window{}
	c.DeadLetterTopic, c.MaxLocks = "dlq.missing", 10_000
	for w.mayGrow(c) {
		r := fetchBatches(&w, &acquisition{member: "a", left: 500, grow: true, c: c, now: now}, 500)[0]
		w.acknowledge("a", []Ack{{r.First, r.Last, slices.Repeat([]int8{Reject, Accept}, 250)}}, c, now, new(Counts))
	}
	if w.letterRuns != maxRuns-2*c.MaxLocks {
		t.Errorf("deliveries stop at %d runs of dead letters", w.letterRuns)
	}
}

func TestALoadCountsBackoffsFromTheBeginningOfTheLeadership(t *testing.T) {
	c := testConfig()
	c.Backoff = time.Minute
	leaderAt := time.Unix(0, 0)
	stored := Stored{Ranges: []Range{{0, 0, Available, 1}, {1, 1, Available, 2}}}

	for minutes, want := range []int64{2, 1, 0} {
		now := leaderAt.Add(time.Duration(minutes) * time.Minute)
		w := newWindow(stored, c, leaderAt, now)
		if got := w.delayed(now); got != want {
			t.Errorf("delayed records after %d minutes = %d, want %d", minutes, got, want)
		}
	}
}
