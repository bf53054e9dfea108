package origin

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// identify prefers the birth time, which no program can set. Inode numbers are reused, and some
// file systems assign them again with each mount.
func identify(path string, inode uint64) string {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &st) != nil {
		return fmt.Sprint(inode)
	}
	device := deviceID(fmt.Sprintf("/sys/dev/block/%d:%d", st.Dev_major, st.Dev_minor))
	if st.Mask&unix.STATX_BTIME == 0 || st.Btime.Sec == 0 {
		return fmt.Sprintf("%d %s", inode, device)
	}
	return fmt.Sprintf("%d.%09d %s", st.Btime.Sec, st.Btime.Nsec, device)
}

// deviceID returns the persistent id of the logical volume, NVMe or SCSI disk that has a sysfs
// directory, or "". A partition has that of its disk.
func deviceID(dir string) string {
	if _, err := os.Stat(dir + "/partition"); err == nil {
		dir += "/.." // of the link's target, so the path must not be cleaned
	}
	for _, name := range []string{"dm/uuid", "wwid", "device/wwid"} {
		if id, err := os.ReadFile(dir + "/" + name); err == nil {
			return string(id)
		}
	}
	return ""
}
