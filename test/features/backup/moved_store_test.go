//go:build interop

package backup

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestALeaderWithACopyOfTheStoreConfirmsNoDeletion(t *testing.T) {
	t.Parallel()
	original, copied := t.TempDir(), t.TempDir()
	store := []string{secret, "backup.storage.root=" + original}
	c := fixture.StartOn(t, fixture.Embedded, 1, fixture.With(small(store...)...))
	c.BootstrapFrom(c.Node(1))

	// The leader's path stays the same, whatever is mounted there.
	path := filepath.Join(t.TempDir(), "mount")
	mount := func(dir string) {
		fixture.Check(t, os.RemoveAll(path))
		fixture.Check(t, os.Symlink(dir, path))
	}
	mount(original)
	leader := c.Add(2, fixture.With("backup.storage.root="+path))
	c.CreateTopicOn("t", []int32{2})
	c.Produce("t", "a=in both stores")
	c.Await("backup now", "complete up to")

	// The copy has the newest snapshot. It fails if it meets a file that a sweep is removing.
	c.Eventually(func() error {
		fixture.Check(t, os.RemoveAll(copied))
		return os.CopyFS(copied, os.DirFS(original))
	})
	mount(copied)
	c.Produce("t", "a=after the copy")
	c.Fails("topics delete t", "were not deleted", "is not the controller's")

	leader.Stop()
	c.Start(leader)
	c.Await("topics delete t", "were not deleted", "is not the controller's")

	mount(original)
	c.Await("topics delete t", "Deleted")
	c.Succeeds("backup verify --from "+fixture.PropertiesFile(t, store...), "is intact")
	c.Run("restore --topic t")
	fixture.Equal(t, c.Read("t", 0), "0:a=in both stores", "1:a=after the copy")
}

func TestALeaderThatStillHasTheFormerStoreConfirmsNoRecords(t *testing.T) {
	t.Parallel()
	moveBackup(t, "", "")
}

func TestAFormerStoreIsNoticedBetweenTwoReleases(t *testing.T) {
	t.Parallel()
	_, released := real.ReleaseAt(t, real.PreviousRelease)
	t.Run("older controller", func(t *testing.T) {
		t.Parallel()
		moveBackup(t, released, "")
	})
	t.Run("older leader", func(t *testing.T) {
		t.Parallel()
		moveBackup(t, "", released)
	})
}

// moveBackup restarts a controller with a new prefix, and then a partition's leader. Each runs a binary, or this tree's.
func moveBackup(t *testing.T, controllerBinary, leaderBinary string) {
	runs := func(binary string) fixture.Option {
		return func(_ testing.TB, n *fixture.Node) { n.Binary = binary }
	}
	root := t.TempDir()
	store := []string{secret, "backup.storage.root=" + root}
	c := fixture.NewOn(t, fixture.Standalone, 0, fixture.With(small(store...)...))
	controller := c.Add(1, runs(controllerBinary))
	c.BootstrapFrom(controller)
	c.Await("backup now", "complete up to")
	leader := c.Add(2, runs(leaderBinary))
	c.CreateTopicOn("t", []int32{2})
	c.Produce("t", "a=in the former store")
	c.Await("backup now", "complete up to")

	// The leader is down meanwhile, or it would become the controller.
	const moved = "backup.key.prefix=moved/"
	leader.Stop()
	controller.Stop()
	controller.Properties = append(controller.Properties, moved)
	c.Start(controller)
	c.AwaitLiveBrokers(1)
	c.Start(leader)
	c.Produce("t", "a=during the move")
	c.Await("backup status", "is not the controller's")

	// Another path to the same directory is the same store.
	mount := filepath.Join(t.TempDir(), "mount")
	fixture.Check(t, os.Symlink(root, mount))
	leader.Stop()
	leader.Properties = append(leader.Properties, moved, "backup.storage.root="+mount)
	c.Start(leader)
	c.Await("backup now", "complete up to")

	c.Succeeds("backup verify --from "+fixture.PropertiesFile(t, append(store, moved)...), "is intact")
	c.Run("restore --topic t --as restored")
	fixture.Equal(t, c.Read("restored", 0), "0:a=in the former store", "1:a=during the move")
}
