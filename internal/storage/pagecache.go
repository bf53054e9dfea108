package storage

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// pageCacheID identifies the page cache of a log directory. A reboot drops unsynced
// writes, and so does a volume that fails and is mounted again (invariant 23).
func pageCacheID(fsys vfs.FS, dir, boot string) string {
	return strings.TrimSpace(boot + " " + fsys.MountID(dir))
}

// samePageCache reports whether the previous run's unsynced writes to dir have survived.
func samePageCache(fsys vfs.FS, dir, boot string) (bool, error) {
	last, err := vfs.ReadFile(fsys, filepath.Join(dir, layout.BootFile), 4096)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrTooLong) {
		return false, nil
	}
	return boot != "" && strings.TrimSpace(string(last)) == pageCacheID(fsys, dir, boot), err
}

// onlyMountIDChanged reports whether a page cache id differs in nothing that shows a lost page cache:
// the boot is the same, and the superblock cannot be identified.
func onlyMountIDChanged(fsys vfs.FS, dir, boot string) bool {
	last, err := vfs.ReadFile(fsys, filepath.Join(dir, layout.BootFile), 4096)
	if err != nil || boot == "" {
		return false
	}
	mount, sameBoot := strings.CutPrefix(string(last), boot+" ")
	return sameBoot && (vfs.IsBareMountID(mount) || vfs.IsBareMountID(fsys.MountID(dir)))
}

// saveBootID allows the next startup with this page cache to skip most checksums. So it
// is written only once every log has passed recovery (invariant 19).
func (d *logDir) saveBootID(boot string) {
	if d.sameCache || !d.Online() {
		return
	}
	if boot == "" && d.wantedFlags() == 0 {
		return
	}
	for _, l := range d.logs() {
		if l.dir() == d && l.state.Load() != loaded && !l.found.hasEnd() {
			return
		}
	}
	name := filepath.Join(d.Path(), layout.BootFile)
	id := []byte(pageCacheID(d.FS(), d.Path(), boot) + "\n")
	var err error
	if d.wantedFlags() != 0 {
		// A missing file announces a restore, which voids the flags. No power loss may look like one.
		err = vfs.WriteFileAtomic(d.FS(), name, id, 0o644, true)
	} else {
		err = vfs.WriteFile(d.FS(), name, id, 0o644)
	}
	if err != nil {
		d.failUnlessFull(err) // without the file, the next startup verifies more
	}
}

// distrustPageCache makes the next startup treat an I/O error like a power loss: the
// kernel may drop pages that it failed to write.
func (d *logDir) distrustPageCache() {
	if errors.Is(d.Err(), syscall.EIO) {
		_ = d.FS().Remove(filepath.Join(d.Path(), layout.BootFile)) // a file system that rejects this needs a remount
	}
}
