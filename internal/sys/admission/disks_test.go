package admission

import (
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"barnabas/internal/sys/vfs"
)

func TestAWriteDoesNotQueueBehindFsyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int32
		release := make(chan struct{})
		slow := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
			if op == vfs.OpSync {
				begun.Add(1)
				<-release
			}
			return nil
		})
		disks := quiet().Disks(slow, []string{"/data"})
		if err := disks.MkdirAll("/data", 0o700); err != nil {
			t.Fatal(err)
		}
		f, err := disks.OpenFile("/data/segment", os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		var syncing sync.WaitGroup
		for range 2 * maxDiskWrites {
			syncing.Go(func() {
				if err := f.Sync(); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if got := begun.Load(); got != maxDiskSyncs {
			t.Errorf("%d fsyncs run at once, want %d", got, maxDiskSyncs)
		}
		if _, err := f.WriteAt([]byte("record"), 0); err != nil { // a wait would deadlock
			t.Error(err)
		}
		close(release)
		syncing.Wait()
	})
}

// slowReads is a file in a log directory whose reads of two bytes wait until release is closed.
type slowReads struct {
	disks   *Disks
	file    *file
	begun   atomic.Int32
	release chan struct{}
}

func newSlowReads(t *testing.T) *slowReads {
	s := &slowReads{release: make(chan struct{})}
	s.disks = quiet().Disks(vfs.NewMem(), []string{"/data"})
	if err := errors.Join(s.disks.MkdirAll("/data", 0o700), vfs.WriteFile(s.disks, "/data/segment", []byte("ab"), 0o600)); err != nil {
		t.Fatal(err)
	}
	f, err := s.disks.OpenFile("/data/segment", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}

	s.file = f.(*file)
	s.file.File = slowFile{s.file.File, s}
	t.Cleanup(func() { close(s.release) })
	return s
}

type slowFile struct {
	vfs.File
	of *slowReads
}

func (f slowFile) ReadAt(p []byte, off int64) (int, error) {
	if len(p) == 2 {
		f.of.begun.Add(1)
		<-f.of.release
	}
	return f.File.ReadAt(p, off)
}

// begin starts slow reads, and returns once each is running or waits for a slot.
func (s *slowReads) begin(reader io.ReaderAt, reads int) {
	for range reads {
		go reader.ReadAt(make([]byte, 2), 0)
	}
	synctest.Wait()
}

func TestReservedSlotsAreSeparateAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlowReads(t)
		s.begin(s.file, 2*maxDiskReads)

		// A wait would deadlock.
		if _, err := s.file.Reserved().ReadAt(make([]byte, 1), 0); err != nil {
			t.Error(err)
		}
		if _, err := s.disks.OpenReserved("/data/segment", os.O_RDWR, 0); err != nil {
			t.Error(err)
		}

		s.begin(s.file.Reserved(), 2*maxReservedReads)
		if got, want := s.begun.Load(), int32(maxDiskReads+maxReservedReads); got != want {
			t.Errorf("concurrent reads = %d, want %d", got, want)
		}
	})
}

func TestASlotIsSpareOnlyWhileHalfAreFree(t *testing.T) {
	for busy, spare := range map[int]bool{0: true, maxDiskReads/2 - 1: true, maxDiskReads / 2: false, 2 * maxDiskReads: false} {
		synctest.Test(t, func(t *testing.T) {
			s := newSlowReads(t)
			s.begin(s.file, busy)

			_, readErr := s.file.Spare().ReadAt(make([]byte, 1), 0)
			_, openErr := s.disks.OpenSpare("/data/segment", os.O_RDWR, 0)
			if (readErr == nil) != spare || (openErr == nil) != spare {
				t.Errorf("beside %d reads: read = %v, open = %v, want success = %t", busy, readErr, openErr, spare)
			}
			if got := s.file.reads.callers.Load(); got != int64(busy) {
				t.Errorf("callers afterwards = %d, want %d", got, busy)
			}
		})
	}
}
