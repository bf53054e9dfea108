package storage

import (
	"errors"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

func distrusted(t *testing.T, fsys vfs.FS) bool {
	t.Helper()
	s, err := TakeSurvey(fsys, []string{"/d"}, "boot")
	must(t, err)
	return s.Distrusted()
}

func TestARemountWithoutARebootIsDistrusted(t *testing.T) {
	mem := vfs.NewMem()
	m := open(t, options(t, mem, newClock()))
	defer m.Close()
	l := create(t, m, nil)
	must(t, mem.SyncAll("/"))
	appendPlain(t, l, 1, 1000, "v")
	if distrusted(t, mem.CrashClone(vfs.KillProcess, nil)) {
		t.Error("distrusted after a process crash")
	}
	if !distrusted(t, mem.CrashClone(vfs.LoseUnsynced, nil)) {
		t.Error("trusted after a remount that dropped a record")
	}
	corrupt := mem.CrashClone(vfs.KillProcess, nil)
	must(t, vfs.WriteFile(corrupt, "/d/"+layout.BootFile, make([]byte, 1<<20), 0o644))
	if !distrusted(t, corrupt) {
		t.Error("trusted with a corrupt boot id")
	}
}

// closeFailingFS fails to close segment files, as NFS does after a failed write.
type closeFailingFS struct {
	vfs.FS
	failing atomic.Bool
}

type closeFailingFile struct {
	vfs.File
	fs *closeFailingFS
}

func (c *closeFailingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, layout.LogSuffix) {
		return f, err
	}
	return closeFailingFile{f, c}, nil
}

func (f closeFailingFile) Close() error {
	if err := f.File.Close(); err != nil || !f.fs.failing.Load() {
		return err
	}
	return &fs.PathError{Op: "close", Path: f.Name(), Err: syscall.EIO}
}

func TestAFailedCloseTakesTheDirectoryOfflineAndDistrustsIt(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	fsys := &closeFailingFS{FS: mem}
	m := open(t, options(t, fsys, c))
	l := create(t, m, nil)
	appendPlain(t, l, 1, 1000, "v")
	fsys.failing.Store(true)
	l.dir().volume.Cache.Shed(segment.ShedFiles)
	if err := l.Flush(); !errors.Is(err, ErrOffline) || l.flushed.Load() != 0 {
		t.Errorf("Flush after a failed close = %v, flushed offset = %d; want ErrOffline and 0", err, l.flushed.Load())
	}
	if _, err := l.Append(AppendRequest{Records: batch(t, record.BatchOptions{}, 1, 1000, "v"), LogAppendTime: -1}); !errors.Is(err, ErrOffline) {
		t.Errorf("append after a failed close: error = %v, want ErrOffline", err)
	}
	m.Tick(c.Now())
	must(t, m.Close())
	if !distrusted(t, mem) {
		t.Error("the directory is trusted after an I/O error, want it distrusted")
	}
}
