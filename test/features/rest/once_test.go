//go:build interop

package rest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

func TestEachRequestIsStoredOnceThroughKillsOfItsLeader(t *testing.T) {
	t.Parallel()
	const senders, requestsPerKill = 32, 1000
	kills := 2
	if load.EveryVariant() {
		kills = 10
	}
	c := fixture.StartOn(t, fixture.Standalone, 3)
	c.CreateTopicOn("hooks", []int32{1, 2, 3}, "min.insync.replicas=2")
	proxy, _ := startProxy(t, c.User, "")
	proxy.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: senders}}

	// A sender does not retry, so any repeat is the proxy's. After a 503, the record may be stored or not.
	statuses := make([]int, kills*requestsPerKill)
	for round := range kills {
		leader := c.Node(awaitLeaderOfThree(t, c, "hooks"))
		first := round * requestsPerKill
		var taken atomic.Int64
		var sending sync.WaitGroup
		midway := make(chan struct{})
		for range senders {
			sending.Go(func() {
				for n := int(taken.Add(1)) - 1; n < requestsPerKill; n = int(taken.Add(1)) - 1 {
					if n == requestsPerKill/4 {
						close(midway)
					}
					statuses[first+n] = proxy.post("/topics/hooks/raw", fmt.Sprint(first+n)).status
				}
			})
		}
		<-midway
		if round%2 == 0 {
			killWithUnacknowledgedBatches(t, c, leader)
		} else {
			c.Kill(leader)
		}
		sending.Wait()
		c.Start(leader)
	}

	copies := map[string]int{}
	for _, r := range readAll(t, c.User, "hooks", 1) {
		copies[string(r.Value)]++
	}
	failed := 0
	for n, status := range statuses {
		if got := copies[fmt.Sprint(n)]; got > 1 || (status == 200 && got == 0) {
			t.Errorf("request %d got %d and has %d records, want 1", n, status, got)
		}
		if status != 200 {
			failed++
		}
	}
	if failed > senders*kills {
		t.Errorf("%d requests failed, want at most those that a kill interrupts", failed)
	}
	t.Logf("%d requests through %d kills: %d failed, and %d are stored", len(statuses), kills, failed, len(copies))
}

// killWithUnacknowledgedBatches kills a leader whose successor has batches that the last replica holds up.
// A kill at a random moment finds such batches only now and then.
func killWithUnacknowledgedBatches(t *testing.T, c *fixture.Cluster, leader *fixture.Node) {
	followers := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *fixture.Node) bool { return n == leader })
	successor, last := followers[0], followers[1]
	logSize := func(n *fixture.Node) int64 {
		info, err := os.Stat(filepath.Join(n.Dir, "hooks-0", "00000000000000000000.log"))
		fixture.Check(t, err)
		return info.Size()
	}

	last.Freeze()
	defer last.Thaw()
	real.Until(t, patience, "the successor to have the leader's log", func() bool { return logSize(successor) == logSize(leader) })
	c.Kill(leader)
}

// awaitLeaderOfThree returns the leader of partition 0 once three replicas are in sync.
func awaitLeaderOfThree(t *testing.T, c *fixture.Cluster, topic string) (leader int) {
	real.Until(t, patience, "three replicas in sync", func() bool {
		topics, err := c.SharedAdmin().ListTopics(c.Context(), topic)
		p := topics[topic].Partitions[0]
		leader = int(p.Leader)
		return err == nil && leader > 0 && len(p.ISR) == 3
	})
	return leader
}
