package disk

import (
	"log/slog"
	"syscall"
	"testing"

	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// countingFS counts the syncs of directories and of itself, and fails them with err.
type countingFS struct {
	vfs.FS
	err      error
	dirs     int
	whole    int
	failures int // calls of onFailure
}

func (c *countingFS) OpenVolume(string) (vfs.Volume, error) { return c, nil }
func (c *countingFS) Close() error                          { return nil }

func (c *countingFS) Sync() error {
	c.whole++
	return c.err
}

func (c *countingFS) SyncDir(string) error {
	c.dirs++
	return c.err
}

func open(t *testing.T) (*Disk, *countingFS) {
	fsys := new(countingFS)
	d := New(fsys, "/d", slog.New(slog.DiscardHandler), func() { fsys.failures++ })
	if err := d.Open(); err != nil {
		t.Fatal(err)
	}
	return d, fsys
}

func TestTheFirstFailureTakesTheDiskOffline(t *testing.T) {
	d, fsys := open(t)
	d.Fail(segment.ErrClosed)
	d.Fail(ErrOffline)
	fsys.err = syscall.EIO
	err := d.SyncDir("/d")
	d.Fail(syscall.EROFS)
	if err != syscall.EIO || d.Err() != syscall.EIO || fsys.failures != 1 {
		t.Errorf("error %v, cause %v, %d reports", err, d.Err(), fsys.failures)
	}
}

func TestNoSyncOfTheFileSystemCountsAfterAnEarlierFailure(t *testing.T) {
	d, fsys := open(t)
	for _, err := range []error{vfs.ErrEarlierFailure, nil} {
		fsys.err = err
		if d.SyncWhole(FewLogs+1) || !d.Online() {
			t.Errorf("with %v it counts, or the disk is offline: %v", err, d.Err())
		}
	}
}

func TestOnlyManyLogsOnOneFileSystemAreSyncedInBulk(t *testing.T) {
	for _, test := range []struct {
		logs        int
		link        bool
		dirs, whole int
	}{
		{logs: FewLogs, dirs: 1},
		{logs: FewLogs + 1, link: true, dirs: 1},
		{logs: FewLogs + 1, whole: 2},
	} {
		d, fsys := open(t)
		if test.link {
			d.NoteLink()
		}
		d.BeginBulk(test.logs)
		if err := d.SyncDir("/d"); err != nil {
			t.Fatal(err)
		}
		d.EndBulk()
		if fsys.dirs != test.dirs || fsys.whole != test.whole || d.InBulk() {
			t.Errorf("%+v: directory syncs = %d, file system syncs = %d, in bulk = %t; want %d, %d and false", test, fsys.dirs, fsys.whole, d.InBulk(), test.dirs, test.whole)
		}
	}
}
