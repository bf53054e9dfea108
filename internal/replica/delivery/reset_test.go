package delivery

import (
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

func TestOnlyAWindowBeyondTheEndLosesItsLocks(t *testing.T) {
	for _, c := range []struct {
		topic    string
		end      int64
		accepted bool
	}{
		{"jobs", 0, false},
		{"jobs", 1, true},
		{"other", 0, true},
	} {
		l := newLeader(t)
		if got := l.fetch(); len(got) != 1 {
			t.Fatalf("acquired %v, want one range", got)
		}
		if err := l.p.m.UnloadBeyond(t.Context(), map[wire.TopicPartition]int64{{Topic: c.topic}: c.end}); err != nil {
			t.Fatal(err)
		}

		_, err := l.p.m.Acknowledge(l.p.Key, "a", []Ack{{Types: []int8{Accept}}})
		if accepted := err == nil; accepted != c.accepted {
			t.Errorf("acknowledgement of jobs-0 after %s ended at %d: accepted = %v (%v), want %v", c.topic, c.end, accepted, err, c.accepted)
		}
	}
}

func TestAJobAtTheOffsetOfATruncatedOneWaitsItsOwnDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		synctest.Wait()
		l.p.config().Delay = time.Minute
		want := func(when string, ranges int) {
			t.Helper()
			if got := l.fetch(); len(got) != ranges {
				t.Fatalf("acquired %v %s, want %d ranges", got, when, ranges)
			}
		}
		want("at first", 0)

		r := l.lead(1)
		l.mode.Store(int32(replica.Frozen))
		if err := (replica.Mirror{Partition: r, Epoch: 1}).Rewind(0); err != nil {
			t.Fatal(err)
		}
		l.mode.Store(int32(replica.Writable))
		<-time.After(time.Minute)

		l.appendJob(r)
		want("when the removed job would be due", 0)
		<-time.After(time.Minute)
		want("when the new job is due", 1)
	})
}
