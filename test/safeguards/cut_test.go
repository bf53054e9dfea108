package safeguards

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// startWithOrders writes one segment with a batch for each record to brokers 2, 3 and 4, and
// returns its content.
func startWithOrders(t *testing.T, properties ...string) (*cluster, []byte) {
	c := startCluster(t, 4, properties...)
	c.createTopic("orders", []int32{2, 3, 4}, "min.insync.replicas=2")
	client := c.client(kgo.DefaultProduceTopic("orders"))
	for i := range filled {
		c.produce(client, kgo.StringRecord(fmt.Sprintf("value-%03d", i)))
	}
	want := c.logBytes(2, "orders")
	c.untilLogIs(want, "orders", 3, 4)
	return c, want
}

func TestDifferentDamageOnEachReplicaIsRepairedAfterACrashOfAll(t *testing.T) {
	t.Parallel()
	c, want := startWithOrders(t)
	for id := 2; id <= 4; id++ {
		c.brokers[id].Kill()
	}
	for id, batches := range map[int][]int{2: {0, 40}, 3: {20, 21, filled - 1}, 4: {30, 40}} {
		must(t, os.RemoveAll(filepath.Join(c.brokers[id].Dir, "recovery-point-offset-checkpoint"))) // however long the writes took
		for _, i := range batches {
			c.flipBit(id, "orders", fmt.Sprintf("value-%03d", i))
		}
	}
	must(t, os.WriteFile(filepath.Join(c.brokers[3].Dir, ".barnabas_boot_id"), []byte("an earlier boot\n"), 0o644))
	for id := 2; id <= 4; id++ {
		c.brokers[id].Launch(t)
	}
	if n := len(c.readCommitted("orders")); n != filled {
		t.Fatalf("read %d records, want %d", n, filled)
	}
	c.untilLogIs(want, "orders", 2, 3, 4)
}

func TestAFollowerThatIsStuckAtItsLeadersDamageSuppliesTheRepair(t *testing.T) {
	t.Parallel()
	c, want := startWithOrders(t)
	for id := 4; id >= 2; id-- {
		c.brokers[id].Stop()
	}
	c.flipBit(2, "orders", "value-020")
	c.flipBit(2, "orders", "value-021")
	c.flipBit(3, "orders", "value-020")
	must(t, os.Truncate(c.segments(4, "orders")[0], int64(21*len(want)/filled)))
	must(t, os.Remove(filepath.Join(c.brokers[4].Dir, "replication-offset-checkpoint")))
	for id := 2; id <= 4; id++ {
		c.brokers[id].Restart(t)
	}
	c.untilLogIs(want, "orders", 2, 3, 4)
}

func TestALeadersDamageIsRepairedFromWhatItsFollowersTruncated(t *testing.T) {
	t.Parallel()
	t.Run("divergence in Fetch", func(t *testing.T) { repairFromTruncated(t) })
	t.Run("OffsetForLeaderEpoch", func(t *testing.T) { repairFromTruncated(t, "inter.broker.protocol.version=2.4") })
}

func repairFromTruncated(t *testing.T, properties ...string) {
	t.Parallel()
	c, want := startWithOrders(t, properties...)
	c.brokers[4].Kill()
	c.brokers[3].Kill()
	c.untilISR("orders", 2, 1)
	c.brokers[2].Stop() // so it truncates nothing, and leads at once
	for id, batches := range map[int][]int{2: {30, 31}, 3: {10, 31}, 4: {20, 30}} {
		for _, i := range batches {
			c.flipBit(id, "orders", fmt.Sprintf("value-%03d", i))
		}
	}
	for id := 2; id <= 4; id++ {
		if id > 2 {
			must(t, os.RemoveAll(filepath.Join(c.brokers[id].Dir, "recovery-point-offset-checkpoint")))
		}
		c.brokers[id].Restart(t)
	}
	c.untilLogIs(want, "orders", 2, 3, 4)
}
