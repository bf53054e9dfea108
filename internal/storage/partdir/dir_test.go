package partdir_test

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/disk"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/partdir/partdirtest"
	"barnabas/internal/sys/vfs"
)

func TestEveryChangeIsDurableAfterTheNextFlush(t *testing.T) {
	old := layout.OffsetName(0, layout.LogSuffix)
	type dir = *partdirtest.Dir
	for name, change := range map[string]func(dir) error{
		"WriteFile":     func(d dir) error { return d.WriteFile("new", nil) },
		"WriteSynced":   func(d dir) error { return d.WriteSynced("new", nil) },
		"ReplaceFile":   func(d dir) error { return d.ReplaceFile("new", nil, true) },
		"WriteDurably":  func(d dir) error { return d.WriteDurably("new", nil) },
		"Rename":        func(d dir) error { return d.Rename(old, "new") },
		"Remove":        func(d dir) error { return d.Remove(old) },
		"RemoveSegment": func(d dir) error { return d.RemoveSegment(0) },
		"TopicID":       func(d dir) error { return new(partdir.TopicID).Write(&d.Dir, wire.UUID{1}) },
		"Persist":       func(d dir) error { return errors.Join(d.Lazily().WriteFile("new", nil), d.Persist("new")) },
		"OpenSegment": func(d dir) error {
			_, err := d.OpenSegment(d.NewSegment(5, 0), os.O_RDWR|os.O_CREATE)
			return err
		},
		"MarkDeleted": func(d dir) error {
			_, err := d.MarkDeleted(d.NewSegment(0, 0))
			return err
		},
		"SyncIndexes": func(d dir) error {
			s := d.NewSegment(0, 0)
			d.Must(s.RebuildIndexes())
			return d.SyncIndexes(s, func(f func()) { f() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := partdirtest.New(t)
			d.Must(d.WriteDurably(old, nil))
			d.Must(change(d))
			names := d.Names(d.Disk().FS())
			if slices.Equal(names, []string{old}) {
				t.Fatalf("files after the change = %v, want them to differ from before", names)
			}
			d.Must(d.Flush())
			d.WantDurable(names...)
		})
	}
}

func TestChangesThatOptOutCostNoFsync(t *testing.T) {
	d := partdirtest.New(t)
	d.Must(d.Lazily().WriteFile("a", nil))
	d.Must(d.BeforeSync().WriteFile("b", nil))
	d.Must(d.Flush())
	d.WantDurable()
	d.Must(d.Sync())
	d.WantDurable("a", "b")
}

func TestAChangeThatOverlapsAFlushIsLeftToTheNext(t *testing.T) {
	d := partdirtest.New(t)
	during := func(other func() error) {
		d.Hook = func(vfs.Op, string, int) error {
			d.Hook = nil
			return other()
		}
	}
	during(d.Flush)
	d.Must(d.WriteFile("a", nil))
	if !d.Unsynced() {
		t.Fatal("a flush during a change has cleared its mark")
	}
	during(func() error { return d.WriteFile("b", nil) })
	d.Must(d.Flush())
	d.Must(d.Sync())
	if !d.Unsynced() {
		t.Error("a change during a flush has left no mark")
	}
}

func TestNoSegmentIsSyncedAfterAFailedFlush(t *testing.T) {
	d := partdirtest.New(t)
	s := d.NewSegment(0, 0)
	d.Must(d.WriteFile(s.FileName(), nil))
	d.FailEach(vfs.OpSyncDir, syscall.EIO)
	if err := d.Flush(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Flush on a failing disk = %v, want EIO", err)
	}
	if err := d.SyncSegment(s); !errors.Is(err, disk.ErrOffline) {
		t.Errorf("SyncSegment after a failed flush = %v, want ErrOffline", err)
	}
}

func TestASyncDoesNotCoverATopicIDThatWasWrittenAfterIt(t *testing.T) {
	d := partdirtest.New(t)
	var id partdir.TopicID
	d.Must(id.Write(&d.Dir, wire.UUID{1}))
	before := id.Version()
	d.Must(id.Write(&d.Dir, wire.UUID{1}))
	id.MarkSynced(&d.Dir, before)
	d.Must(id.Sync(&d.Dir))
	if got, err := metafile.ReadTopicID(d.AfterPowerLoss(), d.Path()); got != (wire.UUID{1}) || id.Unsynced() {
		t.Errorf("a power loss leaves %v: %v", got, err)
	}
}

func TestScanRemovesLeftoversAndKeepsUnknownFiles(t *testing.T) {
	d := partdirtest.New(t)
	log := layout.OffsetName(0, layout.LogSuffix)
	kept := []string{layout.MarkName(9), log, "notes"}
	leftovers := []string{
		layout.MarkName(3),
		layout.OffsetName(7, layout.IndexSuffix),
		log + layout.CleanedSuffix,
		log + layout.SwapSuffix,
		"notes" + layout.TmpSuffix,
	}
	for _, name := range slices.Concat(kept, leftovers) {
		d.Must(d.WriteDurably(name, nil))
	}
	contents, err := d.Scan(wire.TopicPartition{}, slog.New(slog.DiscardHandler))
	if err != nil || contents.Mark != 9 {
		t.Errorf("scanned mark = %d, %v; want 9", contents.Mark, err)
	}
	d.WantDurable(kept...)
}
