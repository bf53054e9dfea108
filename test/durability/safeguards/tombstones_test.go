//go:build interop

package safeguards

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// deleteWhileAway deletes a key and aborts a transaction while broker 3 is down, and
// lets both other replicas compact until the tombstone and the marker have expired.
func deleteWhileAway(t *testing.T, properties ...string) *fixture.Cluster {
	c := startCluster(t, 3, properties...)
	c.CreateTopicOn("state", []int32{2, 1, 3}, "cleanup.policy=compact", "delete.retention.ms=0", "min.cleanable.dirty.ratio=0", "segment.bytes=1024")
	plain := c.Client(kgo.DefaultProduceTopic("state"))
	txn := c.Client(kgo.DefaultProduceTopic("state"), kgo.TransactionalID("x"), kgo.TransactionTimeout(5*time.Minute))
	c.SendRecords(plain, kgo.KeyStringRecord("deleted-key", "v"))
	fixture.Check(t, txn.BeginTransaction())
	c.SendRecords(txn, kgo.KeyStringRecord("aborted-key", "v"))
	c.Node(3).Stop()
	c.AwaitISR("state", 2, 2)
	c.SendRecords(plain, &kgo.Record{Key: []byte("deleted-key")})
	fixture.Check(t, txn.EndTransaction(c.Context(), kgo.TryAbort))
	fixture.Check(t, txn.BeginTransaction())
	c.SendRecords(txn, kgo.KeyStringRecord("committed-key", "v"))
	fixture.Check(t, txn.EndTransaction(c.Context(), kgo.TryCommit))
	for range 5 { // a marker takes three passes
		filler := kgo.KeySliceRecord([]byte("filler"), make([]byte, 900))
		c.SendRecords(plain, filler)
		real.Until(t, time.Minute, "a cleaner pass on both replicas", func() bool {
			return min(cleanedUpTo(c.Node(1)), cleanedUpTo(c.Node(2))) >= filler.Offset
		})
	}
	return c
}

func cleanedUpTo(b *fixture.Node) (offset int64) {
	data, _ := os.ReadFile(filepath.Join(b.Dir, "cleaner-offset-checkpoint")) // missing before the first pass
	if m := regexp.MustCompile(`(?m)^state 0 (\d+)$`).FindSubmatch(data); m != nil {
		offset, _ = strconv.ParseInt(string(m[1]), 10, 64)
	}
	return offset
}

func untilTombstoneOnDisk(c *fixture.Cluster, broker int, want bool) {
	c.T().Helper()
	real.Until(c.T(), time.Minute, "the tombstone is on disk: "+strconv.FormatBool(want), func() bool {
		data, err := os.ReadFile(filepath.Join(c.Node(broker).Dir, "state-0", "00000000000000000000.log"))
		return err == nil && bytes.Contains(data, []byte("deleted-key")) == want
	})
}

func TestTombstonesExpireWithoutADeadReplicaWhichRevivesNoKey(t *testing.T) {
	t.Parallel()
	c := deleteWhileAway(t)
	untilTombstoneOnDisk(c, 1, false)
	untilTombstoneOnDisk(c, 2, false)
	c.Node(2).Stop() // broker 3 catches up from a replica that compacted as a follower
	c.Node(3).Restart(t)
	c.AwaitISR("state", 1, 2)
	wantDeletedOnBroker3(c)
	if !strings.Contains(c.Node(3).Output(), "copying records again") {
		t.Error("the replica did not copy its log again")
	}
}

func TestLeftoverLogThatMissedTombstonesIsCopiedAgain(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.9", "2.6"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			c := deleteWhileAway(t, "inter.broker.protocol.version="+version)
			c.Reassign("state", 2)
			untilTombstoneOnDisk(c, 2, false)
			c.Reassign("state", 1) // a new replica, which never had the tombstone
			c.AwaitISR("state", 1, 1)
			c.Reassign("state", 2)
			c.AwaitISR("state", 2, 1)
			c.Node(2).Stop()
			c.Node(2).Restart(t)
			if version == "3.9" { // without the record, as under a Kafka controller, the log is not deleted
				forget := exec.Command(real.Binary(t), "zookeeper-shell", c.ZooKeeper, "deleteall", "/admin/barnabas_deleted_replicas/3")
				real.Run(t, time.Minute, forget)
			}
			c.Node(3).Restart(t)
			wantDeletedOnBroker3(c)
		})
	}
}

func wantDeletedOnBroker3(c *fixture.Cluster) {
	c.Reassign("state", 3)
	c.AwaitISR("state", 3, 1)
	present := map[string]bool{}
	for _, r := range readCommitted(c, "state") {
		present[string(r.Key)] = r.Value != nil
	}
	if present["deleted-key"] || present["aborted-key"] || !present["committed-key"] {
		c.T().Errorf("keys on the returned replica: %v", present)
	}
}
