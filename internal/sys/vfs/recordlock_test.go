package vfs

import (
	"errors"
	"path/filepath"
	"testing"
)

func TestRecordLockSurvivesASecondAttemptInTheSameProcess(t *testing.T) {
	name := filepath.Join(t.TempDir(), ".lock")
	for range 2 {
		lock, err := lockRecord(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := lockRecord(name); !errors.Is(err, ErrLocked) {
			t.Fatalf("second attempt: %v", err)
		}
		// On Linux this asks the kernel, as another process would.
		if _, err := OS.Lock(name); !errors.Is(err, ErrLocked) {
			t.Fatalf("the second attempt released the lock: %v", err)
		}
		if err := lock.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
