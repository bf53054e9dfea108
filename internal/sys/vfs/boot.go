package vfs

import (
	"os"
	"strings"
)

// BootID identifies the running kernel, and so the page cache behind [OS]. It is
// empty where the system has no boot id.
func BootID() string {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}
