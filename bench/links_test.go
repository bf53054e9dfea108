//go:build bench

package bench

import (
	"fmt"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// TestCutLinks measures, with default settings, the longest wait of an acks=all producer on
// any partition after each link between two brokers is cut. Clients reach every broker.
func TestCutLinks(t *testing.T) {
	for _, s := range systems {
		t.Run(s.name, func(t *testing.T) {
			d := deploy(t, s, true)
			spread(d.Cluster, "links", 3)
			var producers []func() []int64
			for partition := range int32(3) {
				producers = append(producers, produceSteadily(d.Cluster, "links", partition))
			}
			for a := int32(1); a <= 3; a++ {
				d.reportCut(a, a%3+1, producers)
				settle(d.Cluster, "links", 3)
			}
		})
	}
}

func (d *deployment) reportCut(a, b int32, producers []func() []int64) {
	// Long enough to include an expired session or replica.lag.time.max.ms.
	length := time.Duration(setting("BARNABAS_BENCH_SECONDS", 60)) * time.Second
	for _, acks := range producers {
		want := len(acks()) + 20
		real.Until(d.T(), 5*time.Minute, "acknowledgements", func() bool { return len(acks()) >= want })
	}
	controller, began := controllerOf(d.Cluster), time.Now().UnixMilli()
	d.isolate("on", a, b)
	defer d.isolate("off", a, b)
	pause(length)
	var longest int64
	for _, acks := range producers {
		times := acks()
		longest = max(longest, longestGap(append(times, time.Now().UnixMilli()), began)) // it may still be waiting
	}
	fmt.Printf("%-20s link %d-%d cut for %v, controller %d: %d ms   goal 10000 ms\n",
		d.name, a, b, length, controller, longest)
}

// isolate sets whether the bridge silently drops the packets between these brokers.
func (d *deployment) isolate(state string, ids ...int32) {
	for _, id := range ids {
		d.ip("link", "set", d.link(id), "type", "bridge_slave", "isolated", state)
	}
}
