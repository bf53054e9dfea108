package vfs

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestALockIsReleasedWhileAChildSharesItsFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), ".lock")
	lock, err := lockFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if l, ok := lock.(fileLock); ok { // a sandbox may only have record locks, which no child inherits
		shared, err := unix.Dup(int(l.file.Fd())) // as after a fork
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(shared)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if lock, err = lockFile(name); err != nil {
		t.Fatal(err)
	}
	lock.Close()
}
