//go:build interop

package balance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/operation/inspect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

const usualDiskLimit = "balance.disk.limit.percent=80"

// occupy gives another program megabytes of a smallDisk.
func occupy(t *testing.T, disk string, megabytes int) {
	t.Helper()
	fixture.Check(t, os.WriteFile(filepath.Join(disk, "other"), make([]byte, megabytes<<20), 0o600))
}

func wantLogs(t *testing.T, dir string, want int) {
	t.Helper()
	if logs, _ := filepath.Glob(filepath.Join(dir, "t-[0-9]")); len(logs) != want {
		t.Fatalf("logs in %s = %v, want %d", dir, logs, want)
	}
}

func cordon(c *fixture.Cluster, id int32, firstDir string) {
	c.Run(fmt.Sprintf("configs alter --broker %d --add-config cordoned.log.dirs=%s", id, firstDir))
	untilStatus(c, "the cordon", func(s *inspect.ClusterStatus) bool {
		dirs := broker(s, id).Dirs
		return len(dirs) > 0 && dirs[0].Cordoned
	})
}

//tier:release runs a cluster for a rarer case
func TestARebalanceFailsUntilACordonedDirectoryIsEmpty(t *testing.T) {
	t.Parallel()
	old, disk := smallDisk(t), smallDisk(t)
	c := newCluster(t, 1, usualDiskLimit, real.PatientPeers, "log.dirs="+old+","+disk+"/logs")
	fillTopic(c, "t", 4, []int32{1}, 10_000, nil)
	cordon(c, 1, old)

	occupy(t, disk, 96)
	fixture.Lacks(t, c.Exits(1, "rebalance --execute", "Do not remove the directory", "disk space"), "Finished.")

	// A broker that has seen the disk full would need a third of so small a disk before it writes again.
	c.Node(1).Stop()
	occupy(t, disk, 82)
	c.Node(1).Restart(t)
	load.UntilInSync(t, c.SharedAdmin(), "t", 4, 1)
	c.Succeeds("rebalance --execute", "stays above 80% full", "Finished.")
	wantLogs(t, old, 0)
	wantLogs(t, disk+"/logs", 4)

	cordon(c, 1, "*")
	c.Await("rebalance", "has no other directory")
	c.Exits(1, "rebalance --execute", "still has 4 logs")

	addBroker(c, 2, real.PatientPeers)
	c.Succeeds("rebalance --execute --disk-limit 100", "4 of 4 moves finished.", "Finished.")
	wantLogs(t, c.Node(2).Dir, 4)
}

//tier:release runs a cluster for a rarer case
func TestAFullDiskIsRelievedOnlyOnce(t *testing.T) {
	t.Parallel()
	c, disk := newCluster(t, 0), smallDisk(t)
	addBroker(c, 1, usualDiskLimit, real.PatientPeers, "log.dirs="+disk+"/logs", "log.segment.delete.delay.ms=3600000")
	addBroker(c, 2, usualDiskLimit, real.PatientPeers, "log.dirs="+smallDisk(t))
	fillTopic(c, "t", 10, []int32{1}, 0, nil)
	c.Run("rebalance --execute")
	for partition := range int32(10) {
		value := "key=" + strings.Repeat("x", 700_000)
		c.Send(c.Client(), "t", partition, value, value, value)
	}

	// Five logs of 2 MiB take the disk to 83%.
	occupy(t, disk, 73)
	c.Succeeds("rebalance --execute", "The plan copies 2 replicas", "2 of 2 moves finished.")
	c.Await("rebalance", "Nothing to move.")
	wantLogs(t, disk+"/logs", 3)
}
