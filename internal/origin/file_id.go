package origin

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"syscall"

	"barnabas/internal/sys/vfs"
)

// FileID returns a name for a file or directory that a copy does not share, and that survives
// reboots, chown, and attaching its volume to another host. A file system snapshot has another
// only if it is at another path, or on a device that has an id of its own.
func FileID(fsys vfs.FS, path string) (string, error) {
	info, err := fsys.Stat(path)
	if err != nil {
		return "", err
	}
	id, err := filepath.Abs(path)
	if stat, onDisk := info.Sys().(*syscall.Stat_t); onDisk {
		id += "\n" + identify(path, stat.Ino)
	}
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(id))), err
}
