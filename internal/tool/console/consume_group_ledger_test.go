package console

import (
	"maps"
	"testing"
	"time"
)

var ledgerStart = time.Unix(1000, 0)

// printedLedger has printed offsets 10 to 12 of partition 0 and then 0 of partition 1, with 100 bytes each.
func printedLedger() *ledger {
	l := newLedger()
	l.claim(0, 10)
	l.claim(1, noOffset)
	l.print(0, 11, 100)
	l.print(0, 12, 200)
	l.print(0, 13, 300)
	l.print(1, 1, 400)
	return l
}

func checkDue(t *testing.T, l *ledger, want map[int32]int64) {
	t.Helper()
	if got := l.due(); !maps.Equal(got, want) {
		t.Fatalf("due offsets = %v, want %v", got, want)
	}
}

func TestARecordIsDueOnlyOnceItsLastByteWasTakenLongEnoughAgo(t *testing.T) {
	l := printedLedger()
	l.observe(ledgerStart, 400, 299)
	l.observe(ledgerStart.Add(time.Second), 400, 400)
	l.settle(ledgerStart.Add(-time.Nanosecond))
	checkDue(t, l, nil)

	l.settle(ledgerStart)
	checkDue(t, l, map[int32]int64{0: 12})
	l.confirm(l.due())
	checkDue(t, l, nil)

	l.settle(ledgerStart.Add(time.Second))
	checkDue(t, l, map[int32]int64{0: 13, 1: 1})
	if !l.isSettled() || l.isCommitted() {
		t.Errorf("settled = %t and committed = %t, want only settled", l.isSettled(), l.isCommitted())
	}
}

func TestNothingIsDueWhileThePortionsGrow(t *testing.T) {
	l := printedLedger()
	l.observe(ledgerStart, 400, 300)
	l.notePortion(ledgerStart.Add(time.Second), 2)
	l.settle(ledgerStart)
	checkDue(t, l, nil)

	l.notePortion(ledgerStart.Add(2*time.Second), 2)
	l.settle(ledgerStart.Add(time.Second))
	checkDue(t, l, map[int32]int64{0: 13})
}

func TestAPartitionThatReturnsGoesOnUnlessItsOffsetHasMoved(t *testing.T) {
	for committed, want := range map[int64]struct {
		resume int64
		due    map[int32]int64
	}{
		10:       {13, map[int32]int64{0: 13}},
		11:       {11, nil},
		50:       {50, nil},
		0:        {0, nil},
		noOffset: {noOffset, nil},
	} {
		l := printedLedger()
		l.release()
		l.observe(ledgerStart, 400, 100)
		l.settle(ledgerStart)
		checkDue(t, l, nil) // another member may have the partition

		if got := l.claim(0, committed); got != want.resume {
			t.Errorf("a group at %d resumes at %d, want %d", committed, got, want.resume)
		}
		l.observe(ledgerStart, 400, 400)
		l.settle(ledgerStart)
		checkDue(t, l, want.due)
	}
}

func TestAReaderStallsOnlyIfBytesWaitWithNoneTaken(t *testing.T) {
	l := newLedger()
	now := ledgerStart
	for _, step := range []struct {
		what        string
		after       time.Duration
		sent, taken int64
		stalled     bool
	}{
		{"another writer's bytes", 0, 0, -50, false},
		{"nothing to read", time.Hour, 0, -50, false},
		{"the first bytes", time.Hour, 400, 0, false},
		{"almost the limit", readerPatience - 1, 400, 0, false},
		{"one byte is taken", readerPatience, 400, 1, false},
		{"more is sent", readerPatience - 1, 800, 1, false},
		{"the limit", 1, 800, 1, true},
		{"another writer adds to the pipe", time.Second, 800, -20, true},
		{"the reader resumes", time.Hour, 800, -19, false},
		{"all is taken", time.Second, 800, 800, false},
		{"an idle topic", time.Hour, 800, 800, false},
	} {
		now = now.Add(step.after)
		l.observe(now, step.sent, step.taken)
		if got := l.isStalled(now); got != step.stalled {
			t.Fatalf("%s: stalled = %t, want %t", step.what, got, step.stalled)
		}
	}
}
