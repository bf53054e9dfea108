package listing

import (
	"errors"
	"syscall"
	"testing"

	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/partdir/partdirtest"
	"barnabas/internal/storage/seglist"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// testLog is a log of segments with ten offsets each, whose files do not matter here.
type testLog struct {
	Writer
	*partdirtest.Dir
	source Source
}

// largeLog is the number of segments that make a manifest large.
const largeLog = 200

// savedLog returns a log of n segments, all of which are listed.
func savedLog(t *testing.T, n int) *testLog {
	l := &testLog{Dir: partdirtest.New(t), source: Source{Segments: new(seglist.List), Epochs: new(leaderepoch.Cache)}}
	l.Writer.Init(&l.Dir.Dir)
	for range n {
		l.roll()
	}
	l.Must(l.checkpoint())
	return l
}

func (l *testLog) roll() {
	s := l.NewSegment(10*int64(len(l.source.Segments.All())), 0)
	s.Size.Store(100)
	s.Spans.Set(manifest.Spans{{End: s.Base + 10, Size: 100}})
	l.source.Segments.Roll(s)
}

func (l *testLog) checkpoint() error {
	l.Checkpointed(Through(l.source.Segments.Active()))
	return l.Save(l.source, AfterChange)
}

// stored returns what a power loss would leave.
func (l *testLog) stored() segment.StoredManifest {
	stored, err := segment.ReadStoredManifest(l.AfterPowerLoss(), l.Path())
	l.Must(err)
	return stored
}

func TestOnlyWhatIsDurableIsListed(t *testing.T) {
	l := savedLog(t, 2)
	l.roll()
	l.Must(l.Save(l.source, AfterChange))
	if end := l.stored().Manifest.End(); end != 20 || !l.Due() {
		t.Errorf("before the checkpoint: listed up to %d, due %v", end, l.Due())
	}
	l.Must(l.checkpoint())
	if end := l.stored().Manifest.End(); end != 30 || l.Due() {
		t.Errorf("after it: listed up to %d, due %v", end, l.Due())
	}
}

func TestOnlyATruncationOfListedBytesNeedsASave(t *testing.T) {
	l := savedLog(t, 2)
	l.roll()
	if l.Truncating(20, 25) || !l.Truncating(10, 15) {
		t.Fatal("the listed bytes do not end at offset 20")
	}
	l.Must(l.Save(l.source, BeforeRemoval))
	if end := l.stored().Manifest.End(); end > 15 {
		t.Errorf("listed up to %d", end)
	}
}

func TestALargeManifestStaysOwnedThroughItsJournal(t *testing.T) {
	l := savedLog(t, largeLog)
	l.Hook = func(op vfs.Op, name string, _ int) error {
		if !l.stored().Owned {
			t.Errorf("a power loss before %s %s leaves no owner", op, name)
		}
		return nil
	}
	want := func(after string, journaled, fileLists bool) {
		s := l.stored()
		if s.Journaled != journaled || s.FileLists != fileLists || len(s.Manifest.Segments) != largeLog+1 {
			t.Errorf("after %s: journaled %v, the file lists %v, %d segments", after, s.Journaled, s.FileLists, len(s.Manifest.Segments))
		}
	}
	l.roll()
	l.Must(l.checkpoint())
	want("an addition", true, true)
	l.Must(l.Save(l.source, BeforeRemoval))
	want("a removal", true, false)
	l.FoldJournal()
	l.Must(l.checkpoint())
	want("folding", false, true)
}

func TestAJournalTakesNoChangeAfterAFailedWrite(t *testing.T) {
	l := savedLog(t, largeLog)
	l.Must(l.Save(l.source, BeforeRemoval))
	l.roll()
	l.FailEach(vfs.OpWrite, syscall.ENOSPC)
	if err := l.checkpoint(); err != ErrNoSpace {
		t.Fatalf("checkpoint on a full disk = %v, want ErrNoSpace", err)
	}
	l.Hook = nil
	l.Must(l.checkpoint())
	if s := l.stored(); !s.Owned || s.Journaled {
		t.Errorf("owned %v, journaled %v", s.Owned, s.Journaled)
	}
}

func TestAManifestIsInvalidatedWithoutDiskSpace(t *testing.T) {
	l := savedLog(t, 2)
	l.FailEach(vfs.OpWrite, syscall.ENOSPC)
	l.Must(l.Invalidate())
	l.WantDurable(manifest.FileName)
}

func TestAnIOErrorTakesTheDiskOffline(t *testing.T) {
	l := savedLog(t, 2)
	l.FailEach(vfs.OpWrite, syscall.EIO)
	if err := l.checkpoint(); !errors.Is(err, syscall.EIO) || l.Disk().Online() {
		t.Errorf("disk online = %t, checkpoint error = %v; want false and EIO", l.Disk().Online(), err)
	}
}
