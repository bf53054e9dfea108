package health

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/testseed"
)

// wholeRead is the number of requests that read everything among some brokers.
func wholeRead(brokers int64) int64 { return 4 + 2*brokers }

// summary lists the brokers of a view, each with those that it accuses, as in "1 2>3 3".
func summary(v View) string {
	var reports []string
	for _, id := range slices.Sorted(maps.Keys(v)) {
		report := fmt.Sprint(id)
		for _, u := range v[id].Unreachable {
			report += fmt.Sprint(">", u.Broker)
		}
		reports = append(reports, report)
	}
	return strings.Join(reports, " ")
}

// wantViews checks the views that the monitor has passed on since the last call, without repetitions.
func (n *node) wantViews(want ...string) {
	n.c.t.Helper()
	var got []string
	for _, v := range n.takeViews() {
		got = append(got, summary(v))
	}
	if got = slices.Compact(got); !slices.Equal(got, want) {
		n.c.t.Errorf("views = %q, want %q", got, want)
	}
}

// withObserver runs f among four brokers, of which only the first has a monitor.
func withObserver(t *testing.T, f func(c *cluster, observer *node)) {
	inCluster(t, 4, 1, func(c *cluster) {
		c.nodes[1].wantViews("1 2 3 4")
		f(c, c.nodes[1])
	})
}

func (n *node) disconnect() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.conn.Close()
}

func TestAChangedReportCostsOneRequestAndAnyOtherWakeUpAWholeRead(t *testing.T) {
	withObserver(t, func(c *cluster, observer *node) {
		if got := observer.requestsDuring(func() { c.nodes[2].report(4) }); got != 1 {
			c.t.Errorf("requests after a report = %d, want 1", got)
		}
		observer.wantViews("1 2>4 3 4")

		if got := observer.requestsDuring(observer.monitor.Refresh); got != wholeRead(4) {
			c.t.Errorf("requests after Refresh = %d, want %d", got, wholeRead(4))
		}
	})
}

// The two accusations never held at the same time, so together they would be a false alarm.
func TestAWatchThatFiresDuringAReadIsReadBeforeTheViewIsPassedOn(t *testing.T) {
	for _, lateEvents := range []bool{false, true} {
		withObserver(t, func(c *cluster, observer *node) {
			c.nodes[2].report(4)
			observer.wantViews("1 2>4 3 4")

			sendRead := observer.requests.shut()
			c.nodes[3].report()
			synctest.Wait()
			if lateEvents {
				defer observer.events.shut()()
			}
			c.nodes[2].report()
			c.nodes[3].report(4)

			sendRead()
			observer.wantViews("1 2 3>4 4")
		})
	}
}

func TestAWatchThatFiresDuringAWholeReadLosesNoUpdate(t *testing.T) {
	for roundTrips := range 4 {
		withObserver(t, func(c *cluster, observer *node) {
			send := observer.requests.shut()
			observer.monitor.Refresh()
			for range roundTrips {
				synctest.Wait()
				next := observer.requests.shut()
				send()
				send = next
			}

			// The report changes after ZooKeeper has responded, but before the response arrives.
			synctest.Wait()
			deliver := observer.responses.shut()
			send()
			synctest.Wait()
			c.nodes[2].report(4)
			deliver()
			if views := observer.takeViews(); len(views) == 0 || !views[len(views)-1].Accuses(2, 4) {
				c.t.Errorf("after %d round trips: views = %v, want the accusation in the last", roundTrips, views)
			}

			c.nodes[2].report()
			observer.wantViews("1 2 3 4")
		})
	}
}

func TestReportsThatNeverStopChangingDoNotHoldBackTheView(t *testing.T) {
	withObserver(t, func(c *cluster, observer *node) {
		// Each read takes a tenth of an interval, and the other report changes meanwhile.
		send := observer.requests.shut()
		c.nodes[2].report(4)
		for i := range int32(20) { // the deadline and the whole read after it take ten or more
			c.advance(testInterval / 10)
			c.nodes[3-i%2].report(4)
			next := observer.requests.shut()
			send()
			send = next
		}
		defer send()
		observer.wantViews("1 2>4 3>4 4")
	})
}

func TestADeletedReportTurnsDetectionOffUntilItIsBack(t *testing.T) {
	withObserver(t, func(c *cluster, observer *node) {
		c.check(c.nodes[2].zk.Delete(c.ctx, znode.HealthPath(2), zookeeper.AnyVersion))
		observer.wantViews("")
		c.nodes[2].report(3)
		observer.wantViews("1 2>3 3 4")
		c.nodes[2].report()
		observer.wantViews("1 2 3 4")

		// A monitor restores its own.
		c.check(c.nodes[2].zk.Delete(c.ctx, znode.HealthPath(1), zookeeper.AnyVersion))
		synctest.Wait()
		if got := summary(observer.monitor.Verdict().View); got != "1 2 3 4" {
			c.t.Errorf("view = %q, want all four", got)
		}
	})
}

func TestABrokerThatLeavesDuringAReadDoesNotTurnDetectionOff(t *testing.T) {
	withObserver(t, func(c *cluster, observer *node) {
		sendRead := observer.requests.shut()
		c.nodes[2].report(4)
		synctest.Wait()
		defer observer.events.shut()()
		c.nodes[2].zk.Close()

		sendRead()
		observer.wantViews("1 3 4")
	})
}

func TestABrokerThatJoinsDuringAReadIsSeenAndWatched(t *testing.T) {
	withObserver(t, func(c *cluster, observer *node) {
		sendRead := observer.requests.shut()
		c.nodes[2].report(4)
		synctest.Wait()
		passEvents := observer.events.shut()
		c.connect(5).register()
		sendRead()
		observer.wantViews("") // invariant 1

		passEvents()
		synctest.Wait()
		observer.takeViews()
		c.nodes[5].report()
		observer.wantViews("1 2>4 3 4 5")
		c.nodes[5].report(4)
		observer.wantViews("1 2>4 3 4 5>4")
	})
}

func TestALostConnectionLosesNoUpdate(t *testing.T) {
	withObserver(t, func(c *cluster, observer *node) {
		sendRead := observer.requests.shut()
		c.nodes[2].report(4)
		synctest.Wait()
		observer.disconnect()
		c.nodes[3].report(4)

		sendRead()
		c.advance(testInterval)
		observer.wantViews("1 2>4 3>4 4")
		c.nodes[2].report()
		observer.wantViews("1 2 3>4 4")
	})
}

func TestALostSessionLosesNoUpdate(t *testing.T) {
	withObserver(t, func(c *cluster, observer *node) {
		sendRead := observer.requests.shut()
		c.nodes[2].report(4)
		c.advance(2 * zookeeper.DefaultSessionTimeout)
		c.nodes[3].report(4)
		sendRead()
		c.advance(testTimeout)
		observer.wantViews("")

		c.check(observer.zk.Renew(c.ctx))
		observer.register()
		observer.monitor.Refresh()
		c.advance(testInterval)
		if got := summary(observer.monitor.Verdict().View); got != "1 2>4 3>4 4" {
			c.t.Errorf("view in the new session = %q, want both accusations", got)
		}

		observer.takeViews()
		c.nodes[3].report()
		observer.wantViews("1 2>4 3 4")
	})
}

func TestTheOwnEntryIsThePresentFindings(t *testing.T) {
	withObserver(t, func(c *cluster, observer *node) {
		observer.report(4) // in its session, as an earlier write that arrives late
		observer.wantViews("1 2 3 4")
		if h, err := znode.DecodeHealth(c.server.Data(znode.HealthPath(1))); err != nil || h.Unreachable != nil {
			c.t.Errorf("published report = %+v (%v), want no accusation", h, err)
		}
	})
}

func TestTheViewFollowsAnyChanges(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	inCluster(t, 6, 1, func(c *cluster) {
		observer, accused := c.nodes[1], map[int32]int32{}
		for range 200 {
			open := []*gate{&observer.requests, &observer.events, new(gate)}[rng.IntN(3)].shut()
			for range 1 + rng.IntN(5) {
				id := 2 + rng.Int32N(5)
				switch rng.IntN(12) {
				case 0:
					c.nodes[id].zk.Close()
					c.connect(id).register()
				case 1:
					c.check(c.nodes[id].zk.Delete(c.ctx, znode.HealthPath(id), zookeeper.AnyVersion))
				case 2:
					observer.monitor.Refresh()
				}
				accused[id] = 1 + rng.Int32N(6)
				c.nodes[id].report(accused[id])
				if rng.IntN(2) == 0 {
					synctest.Wait()
				}
			}
			open()
			synctest.Wait()

			want := viewOf(6, "")
			for id, against := range accused {
				want[id] = znode.Health{Unreachable: []znode.Unreachable{{Broker: against}}}
			}
			if got := summary(observer.monitor.Verdict().View); got != summary(want) {
				c.t.Fatalf("view = %q, want %q", got, summary(want))
			}
		}
	})
}
