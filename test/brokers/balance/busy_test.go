//go:build interop

package balance

import (
	"context"
	"os"
	"testing"
	"time"

	"barnabas/internal/operation/inspect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// writeSteadily writes up to 400 kB/s to partition 0 of t, until stop returns the number of records. It
// waits for each batch, so it writes no more than the machine holds.
func writeSteadily(c *fixture.Cluster) (stop func() int64) {
	const perBatch = 8
	k := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	ctx, cancel := context.WithCancel(c.T().Context())
	written := make(chan int64, 1)
	go func() {
		var acknowledged int64
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			var records []*kgo.Record
			for range perBatch {
				records = append(records, &kgo.Record{Topic: "t", Value: make([]byte, 1000)})
			}
			for _, result := range k.ProduceSync(c.T().Context(), records...) {
				if result.Err == nil {
					acknowledged++
				}
			}
		}
		written <- acknowledged
	}()
	return func() int64 {
		cancel()
		return <-written
	}
}

// The writes are four times the throttle.
//
//tier:release writes many megabytes
func TestMovesEndBesideWritesAboveTheThrottle(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]func(*fixture.Cluster) (target int){
		"decommission": func(c *fixture.Cluster) int {
			c.Succeeds("decommission --broker 2 --execute --throttle 100000", "It is safe to turn off.")
			return 3
		},
		"automatic rebuild": func(c *fixture.Cluster) int {
			c.Node(2).Stop()
			setAutomatic(c, "true")
			return 3
		},
		"replacement": func(c *fixture.Cluster) int {
			c.Node(2).Stop()
			fixture.Check(c.T(), os.RemoveAll(c.Node(2).Dir))
			c.Node(2).Restart(c.T())
			return 2
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, "balance.throttle.bytes.per.second=100000", "balance.auto.grace.ms=1000",
				"zookeeper.session.timeout.ms=30000", real.PatientPeers)
			const backlog = 300 // records
			fillTopic(c, "t", 1, []int32{1, 2}, backlog*1000, map[string]*string{"compression.type": new("uncompressed")})
			stop := writeSteadily(c)

			target := move(c)
			untilStatus(c, "the new replica in sync", func(s *inspect.ClusterStatus) bool {
				return settled(s) && broker(s, int32(target)).Replicas == 1
			})

			want := backlog + stop()
			// At the throttle's pace, about 1,200 are written during the copy. The rest is for a slow machine.
			if want > 25_000 {
				t.Errorf("records written before the move ended = %d, want at most 25000", want)
			}
			if got := int64(len(c.Read("t", 0))); got != want {
				t.Errorf("records = %d, want %d", got, want)
			}
			load.UntilEqual(t, []string{c.Node(1).Dir, c.Node(target).Dir}, "t", 1)
		})
	}
}
