package membership

import (
	"fmt"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file tells the log directory that saved a session from a copy of it.

// statSessionDir returns nil after an error, and for a file system in memory.
func (m *Member) statSessionDir() *syscall.Stat_t {
	info, err := m.o.FS.Stat(m.sessionDir())
	if err != nil {
		return nil
	}
	stat, _ := info.Sys().(*syscall.Stat_t)
	return stat
}

// origin identifies the log directory within this boot of this machine. A copy
// or a snapshot of the directory has another origin.
func (m *Member) origin() string {
	if stat := m.statSessionDir(); stat != nil {
		return fmt.Sprintf("%s/%d/%d", m.o.BootID, stat.Dev, stat.Ino)
	}
	return m.o.BootID + "/" + m.sessionDir()
}

// volume identifies the log directory on a file system that takes the next free device number
// whenever it is mounted, as overlayfs, btrfs and ZFS do. It is empty on a block device, whose
// snapshots have the same file system id.
func (m *Member) volume() string {
	stat := m.statSessionDir()
	if stat == nil || unix.Major(uint64(stat.Dev)) != 0 {
		return ""
	}
	var fsys unix.Statfs_t
	if unix.Statfs(m.sessionDir(), &fsys) != nil || fsys.Fsid == (unix.Fsid{}) {
		return ""
	}
	return fmt.Sprintf("%08x%08x/%d", uint32(fsys.Fsid.Val[0]), uint32(fsys.Fsid.Val[1]), stat.Ino)
}

// wasCopied reports whether only a copy explains that a session has another origin.
// A reboot or a new mount is for Survey to judge. Without a boot id, it takes every crash for a reboot.
func (s savedSession) wasCopied(bootID, volume string) bool {
	sameBoot := bootID != "" && strings.HasPrefix(s.origin, bootID+"/")
	remounted := volume != "" && volume == s.volume
	return sameBoot && !remounted
}
