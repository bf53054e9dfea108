//go:build bench

package bench

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestScaleBrokers restarts 30 brokers in three racks one after the other, with default settings on Apache
// ZooKeeper. A producer writes to 300 partitions meanwhile, and every acknowledged record is read back.
func TestScaleBrokers(t *testing.T) {
	const brokers, partitions, topic = 30, 300, "rolled"

	t.Setenv("GOGC", "") // or the brokers would not pace their collections
	inRack := func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties, fmt.Sprint("broker.rack=rack-", n.ID%3))
	}
	zk := real.StartZooKeeper(t)
	c := fixture.StartOn(t, fixture.ZooKeeperAt(zk.Addr), brokers, inRack, fixture.With("min.insync.replicas=2"))
	createReplicated(c, controllerOf(c), []string{topic}, partitions, 3)
	untilAllInSync(c, c.Node(1), []string{topic})

	// The first seconds still hold the work of the start.
	const idle = 20 * time.Second
	pause(idle / 2)
	before := clusterCPU(c)
	pause(idle)
	share := (clusterCPU(c) - before).Seconds() / idle.Seconds() / brokers
	fmt.Printf("%d brokers, idle: each uses %.1f%% of a core   largest broker %.0f MB\n", brokers, 100*share, largestMB(c, residentMB))

	// Without a linger, the client would spend the shared cores on requests of a few records.
	writes := load.Start(t, topic, partitions, c.Seeds(), kgo.ProducerLinger(20*time.Millisecond))
	writes.More(partitions * partitions / 6) // the load visits each partition with partitions/6 records in a row
	writes.LongestGap()

	began := time.Now()
	var slowest time.Duration
	for _, n := range c.Nodes {
		signaled := time.Now()
		n.Signal(syscall.SIGTERM)
		if code := n.Wait(scaleTimeout); code != 0 {
			t.Fatalf("broker %d: exit status = %d, want 0", n.ID, code)
		}

		n.Restart(t)
		untilAllInSync(c, n, []string{topic})
		slowest = max(slowest, time.Since(signaled))
		writes.More(1_000)
	}

	elapsed, gap := time.Since(began), writes.LongestGap()
	writes.Finish()
	fmt.Printf("%d brokers, rolling restart: elapsed %.0f s   slowest broker %.1f s   longest time without an acknowledgement %.1f s   %d records read back   peak of a broker %.0f MB\n",
		brokers, elapsed.Seconds(), slowest.Seconds(), gap.Seconds(), writes.Acked(), largestMB(c, peakResidentMB))
}
