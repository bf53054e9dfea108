package real

import "testing"

// MkfsBtrfs returns the path of mkfs.btrfs.
func MkfsBtrfs(t testing.TB) string {
	t.Helper()
	return need(t, "btrfs-progs", "mkfs.btrfs")
}
