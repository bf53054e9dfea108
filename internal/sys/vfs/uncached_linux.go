package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

const directFlag = unix.O_DIRECT

// directAlignment returns the alignment of memory, offsets and lengths that direct I/O on a file needs.
func directAlignment(fd int) int {
	var st unix.Statx_t
	err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &st)
	if err == nil && st.Mask&unix.STATX_DIOALIGN != 0 {
		return max(directBlock, int(st.Dio_mem_align), int(st.Dio_offset_align))
	}

	// Some file systems do not report it. ZFS needs whole pages, and the others at most their block size. Network
	// file systems give a transfer size of up to megabytes for that, and need no alignment.
	alignment := max(directBlock, os.Getpagesize())
	if err == nil && st.Blksize <= maxAlignment && maxAlignment%max(st.Blksize, 1) == 0 {
		alignment = max(alignment, int(st.Blksize))
	}
	return alignment
}
