package delivery

import (
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
)

//problem:causes share-partition-stopped takes 19,000 failed jobs, each with its own round trips
func TestAPartitionStopsWhenItsFailedRecordsFillItAndTheClusterIsDegraded(t *testing.T) {
	c := testConfig()
	c.KeepsFailed, c.MaxLocks, c.DeliveryLimit = true, 2000, 1
	m := managerWith(t, 1<<20, 1)
	m.o.Config = func(string) *config.Group { return c }
	p := &Partition{m: m}
	p.mu.letterErr = errNoLetterTopic
	m.mu.groups["workers"] = map[Key]*Partition{{}: p}

	// Of each three records, one is accepted, one is rejected and one runs out of attempts.
	var failed int64
	for w, now := &p.mu.w, time.Unix(0, 0); w.mayGrow(c); failed += 500 {
		if problems := m.Problems(1); len(problems) != 1 {
			t.Fatalf("with %d failed records, problems = %v, want only the warning", failed, problems)
		}

		first := w.end
		fetchBatches(w, &acquisition{member: "a", left: 1500, strict: true, grow: true, c: c, now: now}, 1500)
		ack := Ack{First: first, Last: w.end - 1}
		for range 500 {
			ack.Types = append(ack.Types, Accept, Reject, Release)
		}
		if err := w.acknowledge("a", []Ack{ack}, c, now, new(Counts)); err != nil {
			t.Fatalf("acknowledging failed: %s", err.Message)
		}
	}

	const want = "19000 records that ran out of attempts on broker 1"
	problems := m.Problems(1)
	if len(problems) != 2 || problems[1].Code != "share-partition-stopped" || problems[1].Severity != problem.Degraded {
		t.Fatalf("problems = %v, want the warning and share-partition-stopped", problems)
	}
	if got := problems[0].Cause; !strings.Contains(strings.Replace(got, "19,000", "19000", 1), want) {
		t.Errorf("cause = %q, want %q", got, want)
	}
}

func TestOnlyTheFailedRecordsBelowTheLogStartAreDropped(t *testing.T) {
	l := newLeader(t)
	l.appendJob(l.p.Replica)
	l.appendJob(l.p.Replica)
	if err := l.p.Replica.Log().RaiseStartOffset(1); err != nil {
		t.Fatal(err)
	}

	l.p.dropDeleted([]Letter{{First: 0, Last: 2}})

	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	if got := l.p.mu.deleted; got != 1 {
		t.Errorf("dropped records = %d, want 1 of the three", got)
	}
}
