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

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// deleteWhileAway deletes a key and aborts a transaction while broker 3 is down, and
// lets both other replicas compact until the tombstone and the marker have expired.
func deleteWhileAway(t *testing.T, properties ...string) *cluster {
	c := startCluster(t, 3, properties...)
	c.createTopic("state", []int32{2, 1, 3}, "cleanup.policy=compact", "delete.retention.ms=0", "min.cleanable.dirty.ratio=0", "segment.bytes=1024")
	plain := c.client(kgo.DefaultProduceTopic("state"))
	txn := c.client(kgo.DefaultProduceTopic("state"), kgo.TransactionalID("x"), kgo.TransactionTimeout(5*time.Minute))
	c.produce(plain, kgo.KeyStringRecord("deleted-key", "v"))
	must(t, txn.BeginTransaction())
	c.produce(txn, kgo.KeyStringRecord("aborted-key", "v"))
	c.brokers[3].Stop()
	c.untilISR("state", 2, 2)
	c.produce(plain, &kgo.Record{Key: []byte("deleted-key")})
	must(t, txn.EndTransaction(deadline(t), kgo.TryAbort))
	must(t, txn.BeginTransaction())
	c.produce(txn, kgo.KeyStringRecord("committed-key", "v"))
	must(t, txn.EndTransaction(deadline(t), kgo.TryCommit))
	for range 5 { // a marker takes three passes
		filler := kgo.KeySliceRecord([]byte("filler"), make([]byte, 900))
		c.produce(plain, filler)
		real.Until(t, time.Minute, "a cleaner pass on both replicas", func() bool {
			return min(cleanedUpTo(c.brokers[1]), cleanedUpTo(c.brokers[2])) >= filler.Offset
		})
	}
	return c
}

func cleanedUpTo(b *real.BarnabasBroker) (offset int64) {
	data, _ := os.ReadFile(filepath.Join(b.Dir, "cleaner-offset-checkpoint")) // missing before the first pass
	if m := regexp.MustCompile(`(?m)^state 0 (\d+)$`).FindSubmatch(data); m != nil {
		offset, _ = strconv.ParseInt(string(m[1]), 10, 64)
	}
	return offset
}

func (c *cluster) untilTombstoneOnDisk(broker int, want bool) {
	c.t.Helper()
	real.Until(c.t, time.Minute, "the tombstone is on disk: "+strconv.FormatBool(want), func() bool {
		data, err := os.ReadFile(filepath.Join(c.brokers[broker].Dir, "state-0", "00000000000000000000.log"))
		return err == nil && bytes.Contains(data, []byte("deleted-key")) == want
	})
}

func (c *cluster) reassign(topic string, replicas ...int32) {
	c.t.Helper()
	var request kadm.AlterPartitionAssignmentsReq
	request.Assign(topic, 0, replicas)
	response, err := c.admin.AlterPartitionAssignments(deadline(c.t), request)
	must(c.t, err)
	must(c.t, response.Error())
}

func TestTombstonesExpireWithoutADeadReplicaWhichRevivesNoKey(t *testing.T) {
	t.Parallel()
	c := deleteWhileAway(t)
	c.untilTombstoneOnDisk(1, false)
	c.untilTombstoneOnDisk(2, false)
	c.brokers[2].Stop() // broker 3 catches up from a replica that compacted as a follower
	c.brokers[3].Restart(t)
	c.untilISR("state", 1, 2)
	c.wantDeletedOnBroker3()
	if !strings.Contains(c.brokers[3].Output(), "copying records again") {
		t.Error("the replica did not copy its log again")
	}
}

func TestLeftoverLogThatMissedTombstonesIsCopiedAgain(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.9", "2.6"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			c := deleteWhileAway(t, "inter.broker.protocol.version="+version)
			c.reassign("state", 2)
			c.untilTombstoneOnDisk(2, false)
			c.reassign("state", 1) // a new replica, which never had the tombstone
			c.untilISR("state", 1, 1)
			c.reassign("state", 2)
			c.untilISR("state", 2, 1)
			c.brokers[2].Stop()
			c.brokers[2].Restart(t)
			if version == "3.9" { // without the record, as under a Kafka controller, the log is not deleted
				forget := exec.Command(real.Binary(t), "zookeeper-shell", c.zookeeper, "deleteall", "/admin/barnabas_deleted_replicas/3")
				real.Run(t, time.Minute, forget)
			}
			c.brokers[3].Restart(t)
			c.wantDeletedOnBroker3()
		})
	}
}

func (c *cluster) wantDeletedOnBroker3() {
	c.reassign("state", 3)
	c.untilISR("state", 3, 1)
	present := map[string]bool{}
	for _, r := range c.readCommitted("state") {
		present[string(r.Key)] = r.Value != nil
	}
	if present["deleted-key"] || present["aborted-key"] || !present["committed-key"] {
		c.t.Errorf("keys on the returned replica: %v", present)
	}
}
