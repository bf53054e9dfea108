//go:build interop

package balance

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/operation/inspect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func takeAway(t *testing.T, dir string) {
	if err := errors.Join(os.Rename(dir, dir+".gone"), os.WriteFile(dir, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
}

func bringBack(t *testing.T, dir string) {
	if err := errors.Join(os.Remove(dir), os.Rename(dir+".gone", dir)); err != nil {
		t.Fatal(err)
	}
}

// withFailedDisk returns three brokers and a topic t of four partitions, with ten small records
// in each. One of the two directories of broker 3 has failed; its files are in bad+".gone".
func withFailedDisk(t *testing.T, replicas []int32, minISR string) (c *fixture.Cluster, bad string) {
	bad, good := filepath.Join(t.TempDir(), "bad"), filepath.Join(t.TempDir(), "good")
	common := []string{"balance.auto.grace.ms=1000", "zookeeper.session.timeout.ms=30000", real.PatientPeers}
	c = newCluster(t, 2, common...)
	addBroker(c, 3, append(common, "log.dirs="+bad+","+good)...)
	fillTopic(c, "t", 4, replicas, 10_000, map[string]*string{"segment.bytes": new("30000"), "min.insync.replicas": &minISR})
	takeAway(t, bad)
	k, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	for p := range int32(4) { // a new segment finds out
		k.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, 25_000)}, nil)
	}
	untilStatus(c, "two offline replicas", func(s *inspect.ClusterStatus) bool {
		dirs := broker(s, 3).Dirs
		return len(s.Unhealthy) == 2 && len(dirs) > 0 && dirs[0].Offline
	})
	real.Until(t, patience, "rebalance plans to rebuild them", func() bool {
		out := stdoutOf(c, "rebalance")
		return strings.Count(out, "(failed directory)") == 2
	})
	return c, bad
}

func setAutomatic(c *fixture.Cluster, value string) {
	c.Run("configs --alter --entity-type brokers --entity-default --add-config balance.auto.enable=" + value)
}

func untilInSyncWith(c *fixture.Cluster, id int32, replicas int) {
	c.T().Helper()
	untilStatus(c, "all replicas in sync", func(s *inspect.ClusterStatus) bool { return settled(s) && broker(s, id).Replicas == replicas })
}

func TestTheReplicasOfAFailedDiskAreRebuilt(t *testing.T) {
	t.Parallel()
	c, _ := withFailedDisk(t, []int32{3, 1}, "1")
	setAutomatic(c, "true")
	untilInSyncWith(c, 3, 2)

	setAutomatic(c, "false") // the broker can take the same partitions again
	c.Run("decommission --broker 2 --execute")
	untilInSyncWith(c, 3, 4)
}

// With min.insync.replicas=3, a replica that leaves the ISR would normally stay eligible to lead.
//
//tier:release runs a cluster for a rarer case
func TestWithoutASpareBrokerReplicasAreRebuiltOnTheOtherDisk(t *testing.T) {
	t.Parallel()
	c, bad := withFailedDisk(t, []int32{3, 1, 2}, "3")
	setAutomatic(c, "true")
	untilInSyncWith(c, 3, 4)
	untilThrottles(c, "", "t")
	setAutomatic(c, "false")

	c.Node(3).Stop() // the disk returns with its old logs
	bringBack(t, bad)
	c.Node(3).Restart(t)
	untilInSyncWith(c, 3, 4)
	if kept, _ := filepath.Glob(filepath.Join(bad, "t.*.stray-*")); len(kept) != 2 {
		t.Errorf("logs that were set aside: %v", kept)
	}
}

// The old log was shut down cleanly, and its broker is the last member of the ISR.
func TestAnOldLogThatReturnsWithoutTheRebuiltOneDoesNotLead(t *testing.T) {
	t.Parallel()
	old, rebuilt := filepath.Join(t.TempDir(), "old"), filepath.Join(t.TempDir(), "rebuilt")
	common := []string{"zookeeper.session.timeout.ms=30000", real.PatientPeers}
	c := newCluster(t, 2, common...)
	addBroker(c, 3, append(common, "log.dirs="+old+","+rebuilt)...)
	fillTopic(c, "t", 1, []int32{3, 2}, 10_000, nil)
	c.Run("configs --alter --broker 1 --add-config cordoned.log.dirs=*")
	c.Node(3).Stop()
	takeAway(t, old)
	c.Node(3).Restart(t)
	real.Until(t, patience, "rebalance plans to rebuild it in place", func() bool {
		out := stdoutOf(c, "rebalance")
		return strings.Contains(out, "-> "+rebuilt)
	})
	c.Run("rebalance --execute")
	untilInSyncWith(c, 3, 1)

	c.Node(2).Stop()
	c.Node(3).Stop()
	bringBack(t, old)
	takeAway(t, rebuilt)
	c.Node(3).Restart(t)
	c.Succeeds("topics --describe --topic t", "Leader: none")
	if !strings.Contains(c.Node(3).Output(), "marked it unverified") {
		t.Error("the old log was taken for complete")
	}
	c.Node(2).Restart(t)
	untilInSyncWith(c, 3, 1)
}
