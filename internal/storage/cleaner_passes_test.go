package storage

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

func TestPassesGoOnUntilMoreKeysThanFitAreCompacted(t *testing.T) {
	const keys = 1000
	for _, segments := range []int{1, 4} {
		c := newClock()
		o := options(t, vfs.NewMem(), c)
		o.MemoryLimit = 32 << 10
		m := open(t, o)
		l := create(t, m, topicConfig(t, "cleanup.policy", "compact"))
		for i := 1; i <= keys; i++ {
			keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), fmt.Sprint(i), "old", fmt.Sprint(i), "new")
			if i%(keys/segments) == 0 {
				roll(t, l)
			}
		}
		if !m.cleaner.once(newCleanerRun(m.cleaner), c.Now()) || l.cleaned.Load() > keys {
			t.Fatalf("the first pass ended at offset %d", l.cleaned.Load())
		}
		cleanAll(t, m)
		got := contents(t, l)
		if old, kept := strings.Count(got, "old"), strings.Count(got, "new"); old > 0 || kept != keys {
			t.Errorf("%d segments: %d superseded and %d current records remain", segments, old, kept)
		}
		must(t, m.Close())
	}
}

func TestALogThatStartsWithinItsOnlyDirtySegmentIsCompacted(t *testing.T) {
	c := newClock()
	m, l := compacted(t, c, vfs.NewMem(), "min.cleanable.dirty.ratio", "0.5")
	defer m.Close()
	for _, value := range []string{"1", "2", "3"} {
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
	}
	roll(t, l)
	must(t, l.RaiseStartOffset(1))
	cleanAll(t, m)
	if got := contents(t, l); got != "2:a=3" {
		t.Errorf(`records after compaction = %q, want "2:a=3"`, got)
	}
}
