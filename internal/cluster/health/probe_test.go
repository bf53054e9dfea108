package health

import (
	"testing"
	"time"
)

func TestACrashIsFoundWhenConnectionsFailAndNotAtTheNextTick(t *testing.T) {
	for _, brokers := range []int32{3, 30} {
		inCluster(t, brokers, brokers-1, func(c *cluster) {
			c.advance(testTimeout + testInterval/10)
			c.takeProbes()

			c.crash(brokers)
			for id := int32(1); id < brokers; id++ {
				c.nodes[id].monitor.Recheck(brokers)
			}
			c.advance(testInterval / 2)

			if suspects := c.nodes[1].monitor.Verdict().Suspects(); len(suspects) != 1 || suspects[0] != brokers {
				c.t.Errorf("suspects among %d brokers = %v, want the last", brokers, suspects)
			}
			if small, padded := c.takeProbes(); len(small)+len(padded) > 0 {
				c.t.Errorf("probes of the other brokers before the tick = %v and %v, want none", small, padded)
			}
		})
	}
}

func TestAPortThatReopensWithinTheEarlyProbesDelayMakesNoSuspect(t *testing.T) {
	inCluster(t, 3, 2, func(c *cluster) {
		c.advance(testTimeout + testInterval/10)
		c.nodes[1].takeViews()

		c.crash(3)
		c.nodes[1].monitor.Recheck(3)
		c.nodes[2].monitor.Recheck(3)
		c.advance(testInterval/earlyDelaysPerTick - time.Millisecond)
		c.crash(0)
		c.advance(testTimeout)

		for _, v := range c.nodes[1].takeViews() {
			if v.Accuses(1, 3) || v.Accuses(2, 3) {
				c.t.Errorf("view = %v, want no accusation", v)
			}
		}
	})
}

func TestFailingConnectionsToAHealthyPeerAddTwoProbesATimeout(t *testing.T) {
	inCluster(t, 3, 3, func(c *cluster) {
		const timeouts, pause = 10, 10 * time.Millisecond
		c.advance(testTimeout + testInterval/2)
		c.takeProbes()

		for range timeouts * testTimeout / pause {
			c.nodes[1].monitor.Recheck(3)
			c.nodes[2].monitor.Recheck(3)
			c.advance(pause)
			if suspects := c.nodes[1].monitor.Verdict().Suspects(); len(suspects) > 0 {
				c.t.Fatalf("suspects = %v, want none", suspects)
			}
		}

		small, padded := c.takeProbes()
		failing, other := link{1, 3}, link{1, 2}
		extra := small[failing] + padded[failing] - small[other] - padded[other]
		if want := (timeouts + 1) * maxEarlyProbes; extra > want {
			c.t.Errorf("extra probes in %d timeouts = %d, want at most %d", timeouts, extra, want)
		}
	})
}
