package vfs

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// mountID prefers the identity of the superblock, which owns the page cache. A
// container or a sandboxed service gets new bind mounts of the same superblock at every
// start, so the kernel's mount id would make each of their crashes look like a remount.
func mountID(dir string) string {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID|unix.STATX_MNT_ID_UNIQUE, &st) != nil {
		return ""
	}
	if id := superblockID(st.Dev_major, st.Dev_minor); id != "" {
		return id
	}
	// Before Linux 6.8 mount ids are reused, so a remount can go unnoticed.
	return bareMountPrefix + fmt.Sprintf("%d:%d:%d", st.Dev_major, st.Dev_minor, st.Mnt_id)
}

// superblockID returns the inode number of the sysfs directory that a file system
// creates for each mounted block device. sysfs does not reuse inode numbers.
func superblockID(major, minor uint32) string {
	device, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", major, minor))
	if err != nil {
		return ""
	}
	for _, kind := range []string{"ext4", "xfs", "f2fs"} {
		var st unix.Stat_t
		if unix.Stat(filepath.Join("/sys/fs", kind, filepath.Base(device)), &st) == nil {
			return fmt.Sprintf("%s:%d", kind, st.Ino)
		}
	}
	return ""
}
