package storage

import (
	"strings"
	"sync/atomic"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

func TestTheCleanerRereadsOnlySegmentsThatItMayNeed(t *testing.T) {
	idempotent := record.BatchOptions{Producer: &record.Producer{ID: 7}}
	transactional := record.BatchOptions{Producer: &record.Producer{ID: 7}, Transactional: true}
	for name, test := range map[string]struct {
		first record.BatchOptions
		keys  []string
		reads int32
		want  string
	}{
		"all superseded":          {keys: []string{"a", "1", "b", "1"}, reads: 1, want: "2:a=2 3:b=2"},
		"one retained":            {keys: []string{"a", "1", "c", "1"}, reads: 2, want: "1:c=1 2:a=2 3:b=2"},
		"a producer's last batch": {first: idempotent, keys: []string{"a", "1", "b", "1"}, reads: 2, want: "2:a=2 3:b=2"},
		"a transaction":           {first: transactional, keys: []string{"a", "1", "b", "1"}, reads: 2, want: "2:marker 3:a=2 4:b=2"},
	} {
		t.Run(name, func(t *testing.T) {
			var reads atomic.Int32
			c := newClock()
			m, l := compacted(t, c, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
				if op == vfs.OpRead && strings.HasSuffix(name, layout.OffsetName(0, layout.LogSuffix)) {
					reads.Add(1)
				}
				return nil
			}))
			defer m.Close()
			keyed(t, l, test.first, c.Now().UnixMilli(), test.keys...)
			roll(t, l)
			if test.first.Transactional {
				mark(t, l, 7, true)
				l.mu.Lock()
				l.mu.producers.Expire(1 << 62)
				l.mu.Unlock()
			}
			keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", "2", "b", "2")
			roll(t, l)
			reads.Store(0)
			cleanAll(t, m)
			if got := reads.Load(); got != test.reads {
				t.Errorf("the first segment was read %d times, want %d", got, test.reads)
			}
			if got := contents(t, l); got != test.want {
				t.Errorf("records after compaction = %q, want %q", got, test.want)
			}
		})
	}
}
