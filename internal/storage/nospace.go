package storage

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// The free space can mislead: a quota may be used up, or another program may fill the disk between
// two checks. A write that fails for that reason says nothing against the disk. Unless the log
// depends on it, the directory stays online, and counts as full while it takes no new file.

// failUnlessFull handles the error of a write that can be repeated later, and reports whether the
// directory has only run out of space.
func (d *logDir) failUnlessFull(err error) (full bool) {
	if !vfs.NoSpace(err) {
		d.Fail(err)
		return false
	}
	d.space.NoteDenied()
	return true
}

// probeSpace tests whether the cause of a denied write lasts. Only the manager's tick calls it.
func (d *logDir) probeSpace() {
	if !d.space.Denied() {
		return
	}
	// The next checkpoint replaces this file, should a crash leave it behind.
	name := filepath.Join(d.Path(), layout.HighWatermarkFile+layout.TmpSuffix)
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	written := vfs.WriteFile(d.FS(), name, []byte{'\n'}, 0o644)
	err := errors.Join(written, d.FS().RemoveAll(name)) // a failed write can leave the file too
	switch {
	case err == nil:
		d.space.ProbeSucceeded()
	case vfs.NoSpace(err):
		d.space.ProbeFailed(err)
	default:
		d.Fail(err)
	}
}

// creationFailed handles an error from making the directory of a new log. If space is all that was
// missing, it removes the part that was made, which would be in the way of the next attempt.
func (d *logDir) creationFailed(path string, err error) {
	var failed *fs.PathError
	made := errors.As(err, &failed) && strings.HasPrefix(failed.Path, path+string(filepath.Separator))
	if !d.failUnlessFull(err) || !made {
		return
	}
	if err := d.FS().RemoveAll(path); err != nil {
		d.Fail(err)
	}
}
