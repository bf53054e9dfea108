//go:build interop

package backup

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestALeaderThatStillHasTheFormerStoreConfirmsNoRecords(t *testing.T) {
	t.Parallel()
	moveBackup(t, "")
}

func TestALeaderThatHasYetToBeRolledBackConfirmsNoRecords(t *testing.T) {
	t.Parallel()
	_, released := real.ReleaseAt(t, real.PreviousRelease)
	moveBackup(t, released)
}

// moveBackup restarts the nodes with a new prefix and a binary, and a partition's leader last.
func moveBackup(t *testing.T, binary string) {
	root := t.TempDir()
	store := []string{secret, "backup.storage.root=" + root}
	c := &upgrading{Cluster: fixture.Start(t, 3, fixture.With(small(store...)...))}
	behind := c.Node(3)
	c.CreateTopicOn("t", []int32{int32(behind.ID)})
	c.Produce("t", "a=in the former store")
	c.Await("backup now", "complete up to")

	const moved = "backup.key.prefix=moved/"
	for _, n := range c.Nodes[:2] {
		n.Properties = append(n.Properties, moved)
		c.restart(n, binary)
	}

	// One of those two is then the controller.
	behind.Stop()
	c.Via(c.Nodes[:2]...).AwaitLiveBrokers(2)
	c.Start(behind)
	c.Produce("t", "a=during the move")
	c.Await("backup status", "is not the controller's")

	// Another path to the same directory is the same store.
	mount := filepath.Join(t.TempDir(), "mount")
	fixture.Check(t, os.Symlink(root, mount))
	behind.Properties = append(behind.Properties, moved, "backup.storage.root="+mount)
	c.restart(behind, binary)
	c.Await("backup now", "complete up to")

	c.Succeeds("backup verify --from "+fixture.PropertiesFile(t, append(store, moved)...), "is intact")
	c.Run("restore --topic t --as restored")
	fixture.Equal(t, c.Read("restored", 0), "0:a=in the former store", "1:a=during the move")
}
