package storage

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// reload leaves the log loaded, and its inactive segments unread.
func (r *testReplica) reload() {
	r.restart(func() {})
	must(r.t, r.l.ready())
	r.l.SetHighWatermark(r.l.EndOffset())
}

// removeInUse removes files of a segment. Unless they stay open, they are evicted first.
func (r *testReplica) removeInUse(base int64, open bool, suffixes ...string) {
	segs := r.l.segments.All()
	s := segs[segment.Floor(segs, base)]
	for _, h := range []*segment.Handle{&s.File, &s.Offsets.File, &s.Times.File} {
		ref, err := h.Acquire()
		must(r.t, err)
		if ref.Release(); !open {
			h.Drop()
		}
	}
	for _, suffix := range suffixes {
		remove(r.t, r.fs, filepath.Join(part, layout.OffsetName(base, suffix)))
	}
}

var removals = [][]string{{layout.LogSuffix}, {layout.LogSuffix, layout.IndexSuffix, layout.TimeIndexSuffix}}

func TestRetentionGetsPastASegmentThatWasRemovedInUse(t *testing.T) {
	for _, suffixes := range removals {
		r := filledReplica(t)
		r.reload()
		r.removeInUse(20, false, suffixes...)
		r.m.retain(r.c.Now(), (*logDir).Online)
		r.m.retain(r.c.advance(100*365*24*time.Hour), (*logDir).Online)
		r.m.retain(r.c.advance(maxRepairWait+time.Second), (*logDir).Online)
		if start := r.l.StartOffset(); start != 100 {
			t.Errorf("without %v, retention stops at %d", suffixes, start)
		}
	}
}

func TestTheCleanerFindsASegmentThatWasRemovedInUse(t *testing.T) {
	for _, suffixes := range removals {
		for _, open := range []bool{false, true} {
			for _, lag := range []string{"0", "1"} {
				t.Run(fmt.Sprint(suffixes, open, lag), func(t *testing.T) {
					r, peer := tableReplica(t, 3, false), tableReplica(t, 3, false)
					r.reload()
					r.l.SetConfig(topicConfig(t, "cleanup.policy", "compact", "min.compaction.lag.ms", lag))
					r.removeInUse(3, open, suffixes...)
					cleanAll(t, r.m)
					must(t, r.repairFrom(peer))
					if cleanAll(t, r.m); r.l.cleaned.Load() != 15 {
						t.Fatalf("the log is compacted up to %d", r.l.cleaned.Load())
					}
					r.wantTable()
				})
			}
		}
	}
}

func TestAMoveFindsASegmentThatWasRemovedInUse(t *testing.T) {
	fsys := vfs.NewMem()
	m, l := movable(t, fsys, newClock())
	defer m.Close()
	fillMovable(t, l)
	must(t, l.checkpoint())
	s := l.segments.All()[1]
	s.File.Drop()
	remove(t, fsys, s.Path())
	must(t, m.Move(tp0, m.dirs[1].Path()))
	for range 100 {
		if _, _, err := m.stepMove(m.moveOf(tp0)); errors.Is(err, ErrDamaged) {
			return
		}
	}
	t.Error("the move does not wait for a repair")
}

func TestASegmentThatIsRewrittenFromItsOpenFileIsReported(t *testing.T) {
	r := filledReplica(t)
	want := r.bytes()
	var out bytes.Buffer
	must(t, r.m.Close())
	o := options(t, r.fs, r.c)
	o.Logger = slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))
	r.m = open(t, o)
	r.l, _ = r.m.Log(tp0)
	must(t, r.l.ready())
	r.removeInUse(20, true, layout.LogSuffix)
	if r.scrub(); !bytes.Equal(r.bytes(), want) || !strings.Contains(out.String(), segmentFile(20)) {
		t.Errorf("%d of %d bytes are on disk, and the warnings are %q", len(r.bytes()), len(want), out.String())
	}
}

// batchAt returns the position of the nth batch of a segment.
func (r *testReplica) batchAt(base int64, n int) (pos int) {
	for s := record.Split(readFile(r.t, r.fs, segmentFile(base))); n > 0 && s.Next(); n-- {
		pos += len(s.Batch())
	}
	return pos
}

func TestASearchByTimestampFindsDamage(t *testing.T) {
	fill := func() *testReplica {
		r := newTestReplica(t)
		for i := range int64(30) {
			if i > 0 && i%10 == 0 {
				roll(t, r.l)
			}
			_, err := r.l.Append(AppendRequest{Records: plain(t, 1, 1024+i, "v"), LogAppendTime: -1})
			must(t, err)
		}
		r.reload()
		return r
	}
	peer := fill()
	for _, offset := range []int{13, 19} {
		for name, fault := range map[string]func(*testReplica){
			"removed":   func(r *testReplica) { r.removeInUse(10, false, layout.LogSuffix) },
			"offset":    func(r *testReplica) { r.flip(10, 8*(r.batchAt(10, offset-10)+6)) },
			"magic":     func(r *testReplica) { r.flip(10, 8*(r.batchAt(10, offset-10)+16)+5) },
			"timestamp": func(r *testReplica) { r.flip(10, 8*(r.batchAt(10, offset-10)+41)+2) },
		} {
			t.Run(fmt.Sprint(name, offset), func(t *testing.T) {
				r := fill()
				fault(r)
				for range 3 {
					if at, _, err := r.l.OffsetForTimestamp(1024 + int64(offset)); !errors.Is(err, ErrDamaged) {
						t.Fatalf("the search returned %d, %v", at.Offset, err)
					}
				}
				if at, _, err := r.l.OffsetForTimestamp(1024 + 25); err != nil || at.Offset != 25 {
					t.Errorf("a search after the damage returned %d, %v", at.Offset, err)
				}
				must(t, r.repairFrom(peer))
				if at, _, err := r.l.OffsetForTimestamp(1024 + int64(offset)); err != nil || at.Offset != int64(offset) {
					t.Errorf("after the repair the search returned %d, %v", at.Offset, err)
				}
			})
		}
	}
}

// backfilledReplica has three segments of two batches. Only offset 1 is within retention.ms.
func backfilledReplica(t *testing.T, ahead time.Duration) *testReplica {
	r := newTestReplica(t, "retention.ms", "3600000", "segment.ms", "9000000000000")
	for i := range 6 {
		ts := int64(1)
		if i == 1 {
			ts = r.c.Now().Add(ahead).UnixMilli()
		}
		_, err := r.l.Append(AppendRequest{Records: plain(t, 1, ts, "v"), LogAppendTime: -1})
		if must(t, err); i%2 == 1 {
			roll(t, r.l)
		}
	}
	for _, s := range r.l.segments.All() {
		must(t, r.fs.SetModTime(s.Path(), r.c.Now()))
	}
	r.l.SetHighWatermark(6)
	return r
}

func (r *testReplica) wantRetained(after time.Duration, start int64) {
	r.t.Helper()
	if r.m.retain(r.c.advance(after), (*logDir).Online); r.l.StartOffset() != start {
		r.t.Fatalf("the log starts at %d, want %d", r.l.StartOffset(), start)
	}
}

func TestRetentionAwaitsTheRepairOfRecordsWhoseTimestampsAreLost(t *testing.T) {
	for name, lose := range map[string]func(*testReplica){
		"removed in use": func(r *testReplica) {
			r.reload()
			r.removeInUse(0, false, layout.LogSuffix, layout.IndexSuffix, layout.TimeIndexSuffix)
		},
		"removed": func(r *testReplica) { r.removeSegments(0) },
		"shortened": func(r *testReplica) {
			r.restart(func() {
				patch(r.t, r.fs, segmentFile(0), func(b []byte) []byte { return b[:len(b)/2] })
				remove(r.t, r.fs, filepath.Join(part, layout.OffsetName(0, layout.TimeIndexSuffix)))
				must(r.t, r.fs.SetModTime(segmentFile(0), newClock().Now()))
			})
			must(r.t, r.l.ready())
		},
	} {
		damaged := func(t *testing.T, ahead, after time.Duration) *testReplica {
			r := backfilledReplica(t, ahead)
			r.c.advance(after)
			lose(r)
			r.wantRetained(0, 0)
			return r
		}
		t.Run(name+", then repaired", func(t *testing.T) {
			r := damaged(t, 2*time.Hour, 90*time.Minute)
			must(t, r.repairFrom(backfilledReplica(t, 2*time.Hour)))
			r.wantRetained(89*time.Minute, 0)
			r.wantRetained(2*time.Minute, 6)
		})
		t.Run(name+" for good", func(t *testing.T) {
			r := damaged(t, 2*time.Hour, 90*time.Minute)
			r.wantRetained(59*time.Minute, 0)
			r.wantRetained(2*time.Minute, 6)
		})
		t.Run(name+" on a disk that fills", func(t *testing.T) {
			r := damaged(t, 0, 30*time.Minute)
			measureFree(r.l.dir(), lowSpace)
			r.wantRetained(29*time.Minute, 0)
			r.wantRetained(2*time.Minute, 6)
		})
	}
}
