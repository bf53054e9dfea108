package storage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// segment.jitter.ms: logs that began together do not all roll together.
func TestSegmentsRollAtDifferentAges(t *testing.T) {
	c := newClock()
	m := open(t, options(t, vfs.NewMem(), c))
	defer m.Close()
	var logs []*Log
	for i := range 50 {
		l, err := m.Create(wire.TopicPartition{Topic: "t", Partition: int32(i)}, wire.UUID{}, topicConfig(t, "segment.ms", "1000000", "segment.jitter.ms", "400000"))
		must(t, err)
		logs = append(logs, l)
	}
	const step = 10 * time.Second
	rolled := map[time.Duration]int{}
	began := c.Now()
	for age := time.Duration(0); len(logs) > 0; age = c.advance(step).Sub(began) {
		var left []*Log
		for _, l := range logs {
			if appendPlain(t, l, 1, c.Now().UnixMilli(), "v"); len(l.segments.All()) == 1 {
				left = append(left, l)
				continue
			}
			rolled[age]++
			if age <= 600*time.Second || age > 1000*time.Second+step {
				t.Errorf("a segment was rolled at the age of %v", age)
			}
		}
		logs = left
	}
	if len(rolled) < 10 {
		t.Errorf("ages at which 50 logs rolled = %v, want at least 10 different ones", rolled)
	}
}

// What lies below the start offset goes, whatever else retention and the policy say.
func TestSegmentsBelowTheStartOffsetLeaveTheDisk(t *testing.T) {
	for name, x := range map[string]struct {
		policy string
		raise  func(*Log) error
	}{
		"a leader that is told to delete records": {"delete", func(l *Log) error { _, err := l.DeleteRecordsTo(25); return err }},
		"a follower of it":                        {"delete", func(l *Log) error { return l.RaiseStartOffset(25) }},
		"a follower of a compacted topic":         {"compact", func(l *Log) error { return l.RaiseStartOffset(25) }},
	} {
		l, mem, c, m := retained(t, 45, 0, "retention.ms", "-1", "cleanup.policy", x.policy, "file.delete.delay.ms", "0")
		segments := func() (names []string) {
			for name := range list(t, mem, part) {
				if strings.Contains(name, layout.LogSuffix) {
					names = append(names, name)
				}
			}
			return names
		}
		if n := len(segments()); n != 5 {
			t.Fatalf("%s: segments before raising the start offset = %d, want 5", name, n)
		}
		must(t, x.raise(l))
		m.due.retention = c.Now()
		m.Tick(c.Now())
		m.Tick(c.advance(time.Second)) // removes what was marked
		if got := fmt.Sprint(segments()); len(segments()) != 3 || strings.Contains(got, layout.OffsetName(0, layout.LogSuffix)) || strings.Contains(got, layout.OffsetName(10, layout.LogSuffix)) {
			t.Errorf("%s: segments = %s, want 3, without those at offsets 0 and 10", name, got)
		}
		if got := readAll(t, l, 25, 45, 1000); l.StartOffset() != 25 || len(got) != 20 {
			t.Errorf("%s: start offset = %d with %d records, want 25 with 20", name, l.StartOffset(), len(got))
		}
		must(t, m.Close())
	}
}
