package replica

import (
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

func throttleAt(t *testing.T, rate string) *throttle {
	t.Helper()
	b, err := config.NewBroker(map[string]string{"broker.id": "1", "zookeeper.connect": "unused:1"})
	if err != nil {
		t.Fatal(err)
	}
	c := config.NewDynamic(b)
	if rate != "" {
		for _, w := range c.UpdateStored(nil, map[string]string{"leader.replication.throttled.rate": rate}) {
			t.Fatalf("warning on the stored throttle rate = %v, want none", w)
		}
	}
	return newThrottle("leader.replication.throttled.rate", c)
}

// copyFor moves pieces whenever the throttle lets it, as a fetcher does, and
// returns how many bytes that are after a time.
func copyFor(o *throttle, piece int, step, total time.Duration) (bytes int) {
	now := time.Unix(1000, 0)
	for end := now.Add(total); now.Before(end); now = now.Add(step) {
		if wait := o.wait(now); wait > 0 {
			now = now.Add(wait)
			continue
		}
		o.record(piece, now)
		bytes += piece
	}
	return bytes
}

func TestAThrottledReplicaKeepsToTheRateAndUsesIt(t *testing.T) {
	const rate, seconds = 1000, 600
	for _, piece := range []int{10, 700, 1500, 11_000} {
		free := copyFor(throttleAt(t, ""), piece, 5*time.Millisecond, seconds*time.Second)
		throttled := copyFor(throttleAt(t, "1000"), piece, 5*time.Millisecond, seconds*time.Second)
		if most := rate*(seconds+1) + piece; throttled > most { // a window that was saved up, the last piece
			t.Errorf("pieces of %d: %d bytes, at most %d", piece, throttled, most)
		}
		if least := min(free, rate*seconds) * 95 / 100; throttled < least {
			t.Errorf("pieces of %d: %d bytes, at least %d", piece, throttled, least)
		}
		if free > rate*seconds && throttled >= free {
			t.Errorf("pieces of %d: the throttle takes nothing off %d bytes", piece, free)
		}
	}
}

func TestAThrottleFollowsItsRate(t *testing.T) {
	o := throttleAt(t, "10")
	now := time.Unix(1000, 0)
	if o.wait(now) != 0 {
		t.Error("it waits before anything was counted")
	}
	o.record(1_000_000, now)
	if wait := o.wait(now.Add(5 * time.Second)); wait != maxThrottleDelay {
		t.Errorf("in debt, it waits %v", wait)
	}
	o.config.UpdateStored(nil, map[string]string{"leader.replication.throttled.rate": "1000000000"})
	if wait := o.wait(now.Add(6 * time.Second)); wait != 0 {
		t.Errorf("the rate was raised; it waits %v", wait)
	}
	none := throttleAt(t, "0")
	none.record(1, now)
	if none.wait(now.Add(time.Hour)) == 0 {
		t.Error("a rate of 0 lets something through")
	}
}

func TestThrottleForgetsExcessAfterItsWindows(t *testing.T) {
	o, now := throttleAt(t, "100000"), time.Unix(1000, 0)
	for range 20 {
		o.record(1<<20, now)
	}
	if o.wait(now.Add(10*time.Second)) == 0 {
		t.Error("the excess was forgotten before 11 windows had passed")
	}
	if wait := o.wait(now.Add(11 * time.Second)); wait != 0 {
		t.Errorf("still waiting %v after 11 windows", wait)
	}
}

func TestInSyncFollowerIsNotThrottledAfterALeaderChange(t *testing.T) {
	s := newScripted(t)
	m := following(t, s, config.LatestIBP)
	m.cluster.Config.UpdateStored(nil, map[string]string{"follower.replication.throttled.rate": "0"})
	s.append(1, "a")
	s.lead(m, 0)
	s.untilCopied(m, 0)
	throttled, err := m.cluster.Config.Load().Topic(map[string]string{"follower.replication.throttled.replicas": "*"})
	if err != nil {
		t.Fatal(err)
	}
	m.SetTopicConfig("t", throttled)
	s.append(1, "b")
	s.untilCopied(m, 0)
	s.append(1, "c") // b has been counted before this is fetched
	s.untilCopied(m, 0)
	if !m.Partition(wire.TopicPartition{Topic: "t"}).followerThrottled() || m.following.wait(time.Now()) == 0 {
		t.Fatal("the throttle is not exceeded")
	}
	s.change(func() { s.epoch = 2 })
	s.lead(m, 0)
	s.append(2, "d")
	s.untilCopied(m, 0)
}
