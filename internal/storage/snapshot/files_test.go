package snapshot

import (
	"errors"
	"log/slog"
	"slices"
	"syscall"
	"testing"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/partdir/partdirtest"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
	"barnabas/internal/sys/vfs"
)

// newFiles returns no snapshots, of a log with segments at 0 and 10.
func newFiles(t *testing.T) (*Files, *partdirtest.Dir, []*segment.Segment) {
	d := partdirtest.New(t)
	f := new(Files)
	f.Init(&d.Dir)
	return f, d, []*segment.Segment{d.NewSegment(0, 0), d.NewSegment(10, 0)}
}

func at(offset int64) Pending { return Take(producerstate.New(), offset) }

func wantOffsets(t *testing.T, f *Files, want ...int64) {
	t.Helper()
	if got, err := f.Offsets(); err != nil || !slices.Equal(got, want) {
		t.Errorf("snapshots at %v, want %v: %v", got, want, err)
	}
}

func TestOnlyTheNewestAndThoseAtABaseAreKept(t *testing.T) {
	f, d, segs := newFiles(t)
	d.Must(f.Save(segs, []Pending{at(5), at(10), at(12)}))
	wantOffsets(t, f, 10, 12)

	f.SegmentMerged(10)
	d.Must(f.Save(segs[:1], []Pending{at(15)}))
	d.Must(f.SyncNewest())
	d.Must(d.Flush())
	d.WantDurable(name(15))
}

func TestTransactionIndexesAreDurableBeforeASnapshotIsWritten(t *testing.T) {
	f, d, segs := newFiles(t)
	segs[0].Txns.Reset()
	segs[0].Txns.Add(txnindex.Entry{First: 1, Last: 2})
	d.Must(f.Save(segs, []Pending{at(10)}))
	d.WantDurable(layout.OffsetName(0, layout.TxnIndexSuffix))
}

func TestAFailedWriteLeavesNoFile(t *testing.T) {
	f, d, segs := newFiles(t)
	d.FailEach(vfs.OpWrite, syscall.ENOSPC)
	if err := f.Save(segs, []Pending{at(10)}); !errors.Is(err, syscall.ENOSPC) || f.Newest() != -1 {
		t.Errorf("newest snapshot = %d, save error = %v; want -1 and ENOSPC", f.Newest(), err)
	}
	wantOffsets(t, f)
}

func TestLoadDurablyRemovesWhatItCannotUse(t *testing.T) {
	f, d, segs := newFiles(t)
	d.Must(d.WriteDurably(name(10), at(10).Data))
	d.Must(d.WriteDurably(name(12), []byte("corrupt")))
	d.Must(d.WriteDurably(name(20), at(20).Data))
	found := Found{Offsets: []int64{10, 12, 20}, Segments: segs, End: 15, Clean: true}
	_, from, err := f.Load(found, slog.New(slog.DiscardHandler))
	if err != nil || from != 10 || !f.Unsynced() {
		t.Errorf("replay from %d, unsynced %v: %v", from, f.Unsynced(), err)
	}
	d.WantDurable(name(10))
}
