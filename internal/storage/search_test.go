package storage

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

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

//race:off tries corruption at many places
func TestSearchesByTimeSurviveACorruptLastTimeIndexEntry(t *testing.T) {
	ascending := []int64{1, 2, 3, 4, 5, 6, 7, 8}
	peaked := []int64{1, 2, 3, 8, 4, 5, 6, 7}
	for _, rolled := range []bool{true, false} {
		for bit := range 8 * segment.TimeEntry {
			flip := func(index []byte) []byte {
				index[len(index)-segment.TimeEntry+bit/8] ^= 1 << (bit % 8)
				return index
			}
			searchAfterDamage(t, fmt.Sprint("bit ", bit), ascending, rolled, flip)
			searchAfterDamage(t, fmt.Sprint("bit ", bit), peaked, rolled, flip)
		}
		searchAfterDamage(t, "lost entries", ascending, rolled, func(index []byte) []byte { return index[:segment.TimeEntry] })
	}
}

// searchAfterDamage stores a record at each of these seconds, damages the time index, and looks each time up.
func searchAfterDamage(t *testing.T, name string, seconds []int64, rolled bool, damage func(index []byte) []byte) {
	t.Helper()
	r := newTestReplica(t)
	first := r.c.Now().Add(-time.Minute).UnixMilli()
	for _, second := range seconds {
		appendPlain(t, r.l, 1, first+1000*second, strings.Repeat("x", 3000))
	}
	if rolled {
		roll(t, r.l)
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	r.restart(func() { patch(t, r.fs, filepath.Join(part, layout.OffsetName(0, layout.TimeIndexSuffix)), damage) })
	name = fmt.Sprintf("%s of %v, rolled %t", name, seconds, rolled)
	for _, second := range seconds {
		want := slices.IndexFunc(seconds, func(s int64) bool { return s >= second })
		if at, found, err := r.l.OffsetForTimestamp(first + 1000*second); !found || at.Offset != int64(want) {
			t.Errorf("%s: found %t at %d (%v), want offset %d", name, found, at.Offset, err, want)
		}
	}
	if at, _, err := r.l.MaxTimestamp(); at.Timestamp != first+1000*slices.Max(seconds) {
		t.Errorf("%s: MaxTimestamp = %+v, %v; want %d", name, at, err, first+1000*slices.Max(seconds))
	}
}

func TestASegmentsTimestampIncludesItsDeletedRecords(t *testing.T) {
	r := newTestReplica(t)
	appendPlain(t, r.l, 1, 900, "v")
	roll(t, r.l)
	appendPlain(t, r.l, 1, -1, "v")
	roll(t, r.l)
	appendPlain(t, r.l, 1, 500, "v")
	r.restart(func() {})
	appendPlain(t, r.l, 1, -1, "v")
	if got, found := r.l.SegmentTimestamp(1); found {
		t.Errorf("timestamp of a segment without any = %d, want none", got)
	}

	r.l.SetHighWatermark(4)
	_, err := r.l.DeleteRecordsTo(3)
	must(t, err)
	if got, found := r.l.SegmentTimestamp(3); !found || got != 500 {
		t.Errorf("timestamp of the last segment = %d (found: %t), want 500", got, found)
	}
}
