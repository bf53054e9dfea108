//go:build interop

package problems

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release runs a cluster to check a report
func TestUncommittedRecordsOfAnOldLeaderAreKeptButNoProblem(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.With(roomyDisk, real.PatientPeers, "replica.lag.time.max.ms=600000"))
	leader := c.Node(1)
	follower := c.Node(2)
	c.Run("topics create --topic orders --replica-assignment 1:2")
	c.Produce("orders", "committed=")
	producer := c.At(leader.Addr).Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	c.Send(producer, "orders", 0, "connected=")
	follower.Freeze()
	for range 32 { // more than the follower has fetches in flight
		c.Send(producer, "orders", 0, "uncommitted=")
	}
	leader.Kill()
	follower.Thaw()
	c.Await("topics describe --topic orders", "Leader: 2")
	c.Fails("status --wait=1s", "broker 1 is down", "Timed out after 1s")

	c.Launch(leader)
	fixture.Lacks(t, c.Run("status --wait"), "set-aside-files")
	files, err := filepath.Glob(filepath.Join(leader.Dir, "set-aside.orders-0.*"))
	if len(files) != 1 {
		t.Fatalf("set aside: %q, %v", files, err)
	}

	leader.Stop()
	c.Launch(leader)
	fixture.Lacks(t, c.Run("status --wait"), "set-aside-files")
	_, err = os.Stat(files[0])
	fixture.Check(t, err)
}

//tier:release runs a cluster to check a report
func TestOnlyPurgesOfProcessedRecordsAreLeftOutOfTheText(t *testing.T) {
	t.Parallel()
	primary := fixture.Start(t, 1, fixture.With(roomyDisk,
		"backup.encryption.secret=0123456789abcdef", "backup.storage.root="+t.TempDir(), "backup.max.lag.ms=3600000"))
	standby := fixture.Start(t, 1)
	committed := map[string]int64{"done": 4, "behind": 3}
	for group := range committed {
		primary.Produce(group+"-counts-repartition", "a=1")
	}
	primary.Run("backup now")
	standby.Run("mirror create --name east --topics .* --source " + primary.Bootstrap)
	for group := range committed {
		standby.Read(group+"-counts-repartition", 0)
	}
	standby.Node(1).Stop()
	for group, offset := range committed {
		topic := group + "-counts-repartition"
		primary.Produce(topic, "b=2", "c=3", "d=4")
		primary.Commit(group, topic, 0, offset)
		primary.DeleteRecords(topic, 0, 4)
	}
	primary.Run("backup now")
	fixture.Contains(t, primary.Output("status"), "3 records were removed before they were copied")
	fixture.Contains(t, primary.Output("status --output json"), `"missed_records":6`)

	standby.Start(standby.Nodes...)
	standby.Await("mirror status --output json", `"purged":3`)
	const onlyTheLoss = "before they were copied (1): behind-counts-repartition-0: 3 offsets"
	standby.Await("mirror status", onlyTheLoss)
	fixture.Contains(t, standby.Output("mirror failover --name east"), onlyTheLoss)
}
