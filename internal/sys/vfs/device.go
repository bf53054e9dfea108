package vfs

import "syscall"

// Device identifies the mounted file system of a file, or returns -1.
func Device(fsys FS, name string) int64 {
	info, err := fsys.Stat(name)
	if err != nil {
		return -1
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return int64(st.Dev)
	}
	return 0
}
