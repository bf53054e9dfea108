package vfs

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFreeSpaceCountsFragments(t *testing.T) {
	free, total, err := spaceOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bavail: 10})
	if free != 10*4096 || total != 100*4096 || err != nil {
		t.Errorf("free and total bytes = %d and %d, %v; want 10 and 100 fragments of 4096", free, total, err)
	}
}

func TestReservedSpaceIsFreeButNotAvailable(t *testing.T) {
	if got := reservedOf(&unix.Statfs_t{Frsize: 4096, Blocks: 100, Bfree: 15, Bavail: 10}); got != 5*4096 {
		t.Errorf("reserved bytes = %d, want 5 fragments of 4096", got)
	}
}

func TestFreeSpaceIsUnknownWithoutASize(t *testing.T) {
	if free, total, err := OS.Free("/proc"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("free and total bytes of /proc = %d and %d, %v; want ErrUnsupported", free, total, err)
	}
}

func TestMountIDIsPerFileSystem(t *testing.T) {
	a, b, other := OS.MountID(t.TempDir()), OS.MountID(t.TempDir()), OS.MountID("/proc")
	if a == "" || a != b || a == other {
		t.Errorf("two directories have %q and %q, another file system %q", a, b, other)
	}
}
