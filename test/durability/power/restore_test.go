//go:build interop

package power

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestRestoredOffsetsSurviveAPowerLoss(t *testing.T) {
	store := []string{"backup.encryption.secret=0123456789abcdef", "backup.storage.root=" + t.TempDir()}
	original := fixture.Start(t, 1, fixture.With(store...))
	original.CreateTopic("orders", 1)
	original.Produce("orders", "a=1", "b=2")
	original.Commit("billing", "orders", 0, 1)
	original.Run("backup now")

	restored := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync)
	restored.Run("restore --from " + fixture.PropertiesFile(t, store...))
	restored.LosePower(restored.Nodes...)
	restored.Start(restored.Nodes...)
	fixture.Equal(t, restored.Read("orders", 0), "0:a=1", "1:b=2")
	restored.AwaitCommitted("billing", "orders", 1)
}

// The snapshot lists no such log, like a disk after a power loss before the creation of the log.
func TestAnUnannouncedRestoreReportsATopicThatTheSnapshotLacks(t *testing.T) {
	c := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.With("keeper.dir="+t.TempDir()))
	node, snapshot := c.Node(1), filepath.Join(t.TempDir(), "snapshot")
	shell := func(line string) {
		real.Run(t, time.Minute, exec.Command("sh", "-ec", line, "sh", node.Dir, snapshot))
	}
	c.CreateTopic("earlier", 1)
	c.Produce("earlier", "a=1")
	node.Freeze()
	shell(`cp -a "$1" "$2"`)
	node.Thaw()

	c.CreateTopic("later", 1)
	c.Produce("later", "b=2")
	node.Stop()

	// Writing over the files keeps their inodes, as a snapshot of the volume does.
	shell(`cd "$1"; rm -rf later-0 .kafka_cleanshutdown .barnabas_generation; cp -a "$2/." .`)
	c.Start(node)
	c.Await("status", "partition later-0 may have lost acknowledged records")
}
