package delivery

import (
	"testing"

	"barnabas/internal/protocol/wire"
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
