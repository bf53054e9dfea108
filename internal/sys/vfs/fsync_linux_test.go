package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"
)

func TestFdatasyncReturnsTheKernelsError(t *testing.T) {
	if err := fdatasync(-1); !errors.Is(err, syscall.EBADF) {
		t.Errorf("got %v, want EBADF", err)
	}
}

// The collector scans the stacks of goroutines in blockingSyscall, and crashes if one is inconsistent.
func TestFsyncsRunBesideTheGarbageCollector(t *testing.T) {
	f, err := openFile(filepath.Join(t.TempDir(), "segment"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var running sync.WaitGroup
	for i := range int64(32) {
		running.Go(runtime.GC)
		running.Go(func() {
			_, err := f.WriteAt([]byte{1}, i)
			if err := errors.Join(err, f.Sync()); err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
}
