// Package partdirtest provides a partition directory in memory, for the tests of the owners of its files.
package partdirtest

import (
	"log/slog"
	"slices"
	"testing"

	"barnabas/internal/storage/disk"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// Dir is a partition directory that can fail, and lose power.
type Dir struct {
	partdir.Dir
	// Hook, if set, sees each call to the file system first.
	Hook vfs.Hook

	t   testing.TB
	mem *vfs.Mem
}

// New returns an empty directory that is durable.
func New(t testing.TB) *Dir {
	d := &Dir{t: t, mem: vfs.NewMem()}
	fsys := vfs.NewFaulty(d.mem, func(op vfs.Op, name string, n int) error {
		if d.Hook == nil {
			return nil
		}
		return d.Hook(op, name, n)
	})
	d.Must(vfs.MkdirAllSynced(fsys, "/logs", 0o755))
	on := disk.New(fsys, "/logs", slog.New(slog.DiscardHandler), func() {})
	d.Init(on, &segment.Volume{Cache: segment.NewFileCache(fsys, 16), Fail: on.Fail}, "t-0")
	d.Must(d.Create())
	d.Must(d.Flush())
	return d
}

// Must ends the test after an error.
func (d *Dir) Must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// FailEach makes all calls of a kind fail.
func (d *Dir) FailEach(kind vfs.Op, err error) {
	d.Hook = func(op vfs.Op, _ string, _ int) error {
		if op == kind {
			return err
		}
		return nil
	}
}

// AfterPowerLoss returns a copy of the file system with only what was synced.
func (d *Dir) AfterPowerLoss() vfs.FS { return d.mem.CrashClone(vfs.LoseUnsynced, nil) }

// Names returns the directory's entries in a file system, sorted.
func (d *Dir) Names(fsys vfs.FS) (names []string) {
	d.t.Helper()
	entries, err := fsys.ReadDir(d.Path())
	d.Must(err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// WantDurable checks the entries that a power loss would leave.
func (d *Dir) WantDurable(want ...string) {
	d.t.Helper()
	if got := d.Names(d.AfterPowerLoss()); !slices.Equal(got, want) {
		d.t.Errorf("a power loss leaves %v, want %v", got, want)
	}
}
