package storage

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/race"
)

// committedView is what a consumer with read_committed has at the end of a log: each
// key with its last value and that one's offset.
func committedView(t testing.TB, l *Log) map[string]string {
	t.Helper()
	start, end := l.StartOffset(), l.LastStableOffset()
	list, err := l.AbortedTransactions(start, end)
	must(t, err)
	slices.SortFunc(list, func(a, b AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	view, aborted := map[string]string{}, map[int64]bool{}
	for from := start; from < end; {
		s, err := l.Read(from, 1<<20, end, true)
		must(t, err)
		if s.Len == 0 {
			break
		}
		b := make([]byte, s.Len)
		_, err = s.ReadAt(b, 0)
		must(t, err)
		s.Release()
		for sp := record.Split(b); sp.Next(); {
			h := sp.Batch()
			for len(list) > 0 && list[0].FirstOffset <= h.LastOffset() {
				aborted[list[0].ProducerID] = true
				list = list[1:]
			}
			switch {
			case h.Control():
				delete(aborted, h.ProducerID())
			case !h.Transactional() || !aborted[h.ProducerID()]:
				must(t, h.Each(0, func(r *record.Record) error {
					if r.Offset >= start {
						view[string(r.Key)] = fmt.Sprintf("%d %s", r.Offset, r.Value)
					}
					return nil
				}))
			}
			from = h.NextOffset()
		}
	}
	return view
}

// Compaction takes no committed value for one that was aborted, wherever the segments
// end, and also after restarts.
func TestCompactionKeepsTheLastCommittedValue(t *testing.T) {
	runs := 300
	if race.Enabled {
		runs = 50
	}
	if os.Getenv("BARNABAS_SOAK") != "" {
		runs = 20_000
	}
	rng := seed(t)
	for range runs {
		if n := rng.Uint64(); !compactTransactions(t, n) {
			t.Fatalf("the run with seed %d failed", n)
		}
	}
}

func compactTransactions(t *testing.T, n uint64) bool {
	rng := rand.New(rand.NewPCG(n, 3))
	mem, c := vfs.NewMem(), newClock()
	o := options(t, mem, c)
	cfg := topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "0", "file.delete.delay.ms", "0",
		"segment.bytes", fmt.Sprint(200+rng.IntN(600)))
	o.Topic = func(string) *config.Topic { return cfg }
	m := open(t, o)
	l := create(t, m, cfg)
	const producers = 3
	var sequences [producers]int32
	var ongoing [producers]bool
	for step := range 60 {
		pid := rng.IntN(producers)
		switch rng.IntN(10) {
		case 0:
			if l.segments.Active().Size.Load() > 0 {
				roll(t, l)
			}
		case 1, 2:
			before := committedView(t, l)
			cleanAll(t, m)
			if after := committedView(t, l); !maps.Equal(before, after) {
				t.Errorf("step %d: before %v, after %v", step, before, after)
				return false
			}
			c.advance(time.Minute)
		case 3:
			if rng.IntN(3) > 0 {
				break
			}
			must(t, m.Close())
			m = open(t, o)
			l, _ = m.Log(tp0)
			must(t, l.ready())
		case 4, 5, 6:
			if ongoing[pid] {
				mark(t, l, int64(pid), rng.IntN(2) == 0)
				ongoing[pid] = false
			}
		default:
			kv := []string{fmt.Sprint("k", rng.IntN(4)), fmt.Sprint("v", step)}
			if rng.IntN(2) == 0 {
				kv = append(kv, fmt.Sprint("k", rng.IntN(4)), fmt.Sprint("w", step))
			}
			keyed(t, l, record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: int64(pid), Sequence: sequences[pid]}}, c.Now().UnixMilli(), kv...)
			sequences[pid] += int32(len(kv) / 2)
			ongoing[pid] = true
		}
	}
	must(t, m.Close())
	return true
}
