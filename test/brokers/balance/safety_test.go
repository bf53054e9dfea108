//go:build interop

package balance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/operation/inspect"
	"barnabas/test/support/real"
)

//tier:release repeats a case of the planner's unit tests with processes
func TestRacksStayEvenWithMoreReplicasThanRacks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	for i, rack := range []string{"a", "a", "b", "b", "a"} {
		addBroker(c, int32(i+1), "broker.rack="+rack, "min.insync.replicas=2")
	}
	fillTopic(c, "even", 6, []int32{1, 3, 2, 4}, 0, nil)
	c.Succeeds("status", "The cluster is healthy")
	fillTopic(c, "uneven", 1, []int32{1, 2, 5, 3}, 0, nil)
	c.Exits(2, "status", "uneven-0: replicas [1 2 5 3], 1 of them outside rack a")
	c.Succeeds("rebalance --execute", "rack spread")
	c.Succeeds("topics --create --topic new --partitions 10 --replication-factor 4", "Created")
	untilStatus(c, "two replicas in each rack", func(s *inspect.ClusterStatus) bool {
		return s.State == "healthy" && broker(s, 3).Replicas == 17 && broker(s, 4).Replicas == 17 && s.Partitions == 17
	})
}

// smallDisk mounts a file system of 100 MB.
func smallDisk(t *testing.T) string {
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=100M", "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skip("mounting a file system takes root: ", string(out))
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() })
	return dir
}

// Broker 1 has two log directories on a disk that is 64% full, and broker 2 has 36 MB.
//
//tier:release runs a cluster for a rarer case
func TestMovesDoNotFillADisk(t *testing.T) {
	t.Parallel()
	c, disk := newCluster(t, 0), smallDisk(t)
	if err := os.WriteFile(filepath.Join(disk, "other"), make([]byte, 64<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	common := []string{"balance.disk.limit.percent=80", "balance.auto.grace.ms=500", "log.index.size.max.bytes=4096"}
	addBroker(c, 1, append(common, "log.dirs="+disk+"/a,"+disk+"/b")...)
	addBroker(c, 2, common...)
	addBroker(c, 3, common...)
	fillTopic(c, "t", 6, []int32{2, 3}, 6_000_000, nil)
	c.Exits(1, "decommission --broker 2 --execute", "no other broker has disk space")

	c.Run("configs --alter --entity-type brokers --entity-default --add-config balance.auto.enable=true")
	c.Node(2).Kill()
	s := untilStatus(c, "the moves stop", func(s *inspect.ClusterStatus) bool {
		return len(s.Moves) == 0 && strings.Contains(fmt.Sprint(s.Problems), "automatic moves stop at balance.disk.limit.percent=80") &&
			broker(s, 1).Replicas == 2
	})
	if used := broker(s, 1).Dirs[0].UsedPercent(); used > 80 {
		t.Errorf("the disk is %d%% full", used)
	}
}

//tier:release runs a cluster for a rarer case
func TestADeletionDoesNotWaitForAMove(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	fillTopic(c, "t", 2, []int32{2}, 200_000, nil)
	run := real.Start(t, "decommission", c.Command("decommission --broker 2 --execute --throttle 1"))
	untilStatus(c, "moves", moving)
	c.Run("topics --delete --topic t")
	run.Wait(patience)
	untilThrottles(c, "")
	real.Until(t, patience, "the logs are deleted", func() bool {
		old, _ := filepath.Glob(filepath.Join(c.Node(2).Dir, "t-[01]"))
		added, _ := filepath.Glob(filepath.Join(c.Node(1).Dir, "t-[01]"))
		return len(old)+len(added) == 0
	})
	fillTopic(c, "t", 1, []int32{1}, 1000, nil)
}

//tier:release runs a cluster for a rarer case
func TestAManualReassignmentWarnsOfTheAutomaticMode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "balance.auto.enable=true")
	fillTopic(c, "t", 1, []int32{2}, 0, nil)
	plan := filepath.Join(t.TempDir(), "plan.json")
	if err := os.WriteFile(plan, []byte(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	out, errs, err := real.Try(t, patience, c.Command("reassign-partitions --execute --reassignment-json-file "+plan))
	if err != nil || !strings.Contains(errs, "use barnabas decommission") || strings.Contains(out, "decommission") {
		t.Errorf("error = %v, stdout = %q, stderr = %q; want success with the advice to decommission on stderr only", err, out, errs)
	}
}

//tier:release runs a cluster for a rarer case
func TestDecommissionRightAfterACrashWaitsForTheElection(t *testing.T) {
	for name, victim := range map[string]int{"the controller": 1, "another broker": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3)
			fillTopic(c, "t", 2, []int32{1, 2}, 1000, nil)
			c.Node(victim).Kill()
			c.Succeeds("decommission --broker "+fmt.Sprint(victim)+" --execute", "It is safe to leave off.")
		})
	}
}
