package quorum

import (
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
)

// lateCloseFails fails the close of a file that has been renamed since it was opened, as a new log has.
type lateCloseFails struct{ vfs.FS }

func (l lateCloseFails) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := l.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return lateCloseFile{f, l.FS}, nil
}

type lateCloseFile struct {
	vfs.File
	fs vfs.FS
}

func (f lateCloseFile) Close() error {
	if _, err := f.fs.Stat(f.Name()); err != nil {
		return errors.Join(syscall.EIO, f.File.Close())
	}
	return f.File.Close()
}

func TestAFailedCloseOfTheNewLogLeavesTheQuorumDirectoryInPlace(t *testing.T) {
	mem := vfs.NewMem()
	d := directory{mem, "/"}
	if err := d.found(rosterEntry{NodeID: 1, Dir: 1}, roster{}, keeper.NewState()); err != nil {
		t.Fatal(err)
	}

	if _, err := Recover(lateCloseFails{mem}, d.root); !errors.Is(err, syscall.EIO) {
		t.Fatalf("error = %v, want EIO", err)
	}
	if _, err := mem.Stat(filepath.Join(d.quorum(), logFile)); err != nil {
		t.Errorf("stat of the old log = %v, want nil", err)
	}
}
