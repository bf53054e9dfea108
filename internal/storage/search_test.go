package storage

import (
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
)

func TestSearchesByTimeSurviveACorruptTimeIndexEntry(t *testing.T) {
	const batches, step = 10, 1000
	for _, damage := range []struct {
		name string
		at   int // in the entry
		bits byte
	}{{"offset beyond the segment", 11, 64}, {"offset of a later batch", 11, 16}, {"earlier timestamp", 6, 8}} {
		for entry := 2; entry <= 4; entry++ { // from the end
			r := newTestReplica(t)
			first := r.c.Now().UnixMilli() - 2*batches*step
			for i := range int64(batches) {
				_, err := r.l.Append(AppendRequest{Records: plain(t, 2, first+i*step, strings.Repeat("x", 3000)), LogAppendTime: -1})
				must(t, err)
			}
			roll(t, r.l)
			r.l.SetHighWatermark(2 * batches)
			newest, _, err := r.l.MaxTimestamp()
			must(t, err)
			r.restart(func() {
				patch(t, r.fs, filepath.Join(part, layout.OffsetName(0, layout.TimeIndexSuffix)), func(b []byte) []byte {
					b[len(b)-entry*segment.TimeEntry+damage.at] ^= damage.bits
					return b
				})
			})
			for i := range int64(batches) {
				if at, found, err := r.l.OffsetForTimestamp(first + i*step); !found || at.Offset != 2*i {
					t.Errorf("%s in entry -%d: found %t at %d (%v), want offset %d", damage.name, entry, found, at.Offset, err, 2*i)
				}
			}
			if at, _, err := r.l.MaxTimestamp(); at != newest {
				t.Errorf("%s in entry -%d: the newest is %v (%v), want %v", damage.name, entry, at, err, newest)
			}
		}
	}
}
