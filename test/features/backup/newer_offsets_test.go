//go:build interop

package backup

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// A purge gives a snapshot the job's current offset, beside that of the last complete cut.
func TestNewerOffsetsOfAnEarlierReleaseAdvanceAGroupOnlyInItsOwnCluster(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	store := []string{secret, "backup.storage.root=" + root}
	own := fixture.Start(t, 1, fixture.OfRelease(real.EarlierRelease(real.Release0_10)), fixture.With(small(store...)...))
	own.CreateTopic("in", 1)
	own.CreateTopic("out", 1)
	own.Produce("out", "a=result")
	takeSnapshot(own.User)
	results := filepath.Dir(chunks(root)[0])
	own.Produce("in", "a=1")
	own.Commit("job", "in", 0, 1)
	takeSnapshot(own.User)

	// A file in place of their directory keeps further results out of the store, so no later cut is complete.
	fixture.Check(t, os.RemoveAll(results))
	fixture.Check(t, os.WriteFile(results, nil, 0o600))
	own.Produce("in", "b=2", "c=3")
	own.Produce("out", "b=result", "c=result")
	own.Commit("job", "in", 0, 3)
	own.DeleteRecords("in", 0, 1)
	own.Await("backup status", "out-0 cannot be copied")
	node := own.Node(1)
	node.Stop()

	from := " --from " + fixture.PropertiesFile(t, store...)
	expectRestore := func(c *fixture.Cluster, where string, want int64) {
		t.Helper()
		c.Await("restore --topic in"+from, "Restored from")
		fixture.Equal(t, c.Read("in", 0), "0:a=1", "1:b=2", "2:c=3")
		if got := c.Committed("job", "in", 0); got != want {
			t.Errorf("offset of the job in %s cluster = %d, want %d", where, got, want)
		}
	}
	expectRestore(fixture.Single(t, small()...), "another", 1)

	// Without a store of its own, this release adds no snapshot to those of the earlier one.
	node.Binary = ""
	node.Properties = small()
	own.Start(node)
	own.AwaitCommitted("job", "in", 3)
	own.Run("topics delete --topic in")
	real.Until(t, time.Minute, "the offset is deleted", func() bool { return own.Committed("job", "in", 0) < 0 })
	expectRestore(own, "its own", 3)
}
