package vfs

import "strings"

const bareMountPrefix = "mount:"

// IsBareMountID reports whether a result of FS.MountID names a mount, but not its superblock. Such an
// id also changes with a new mount namespace, in which the page cache is the same.
func IsBareMountID(id string) bool { return strings.HasPrefix(id, bareMountPrefix) }
