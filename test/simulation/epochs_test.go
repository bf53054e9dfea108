package simulation

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"time"
)

// The last in-sync replica loses the segment in which its epoch began, and the files that record
// where. The first follower to return is the former leader, which has diverged in that segment.
func TestALeaderWithoutItsEpochsAcceptsNoDivergedFollower(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		p, replicas := w.replicasOf(eventsTopic)
		stale := replicas[0]
		segmentTime := func(ms string) {
			c.eventually(func() error { return c.setConfig(eventsTopic, "segment.ms", ms).Err() })
			wait(w.ctx, 2*time.Second)
		}
		segmentTime("1000")
		c.write(p, 2, 2*time.Second)
		segmentTime("3600000")
		w.mu.Lock()
		diverged := int64(len(stale.imageLocked().logLocked(p.partitionID)))
		w.mu.Unlock()
		s := c.initProducer(nil)
		for _, m := range replicas[1:] {
			w.net.block(m.host, stale.host, 20*time.Second)
			w.net.block(stale.host, m.host, 20*time.Second)
		}
		for range 10 { // these are never committed, and reach beyond the next leader's segment
			attempt := c.newProduce(s, p.TopicPartition, nil)
			attempt.request.TimeoutMillis = 1
			c.send(int32(stale.host), attempt)
		}
		w.shutDown(stale)
		wait(w.ctx, 20*time.Second)

		_, replicas = w.replicasOf(eventsTopic)
		leader := replicas[0]
		intact := slices.DeleteFunc(replicas[1:], func(m *machine) bool { return m == stale })[0]
		c.write(p, 1, 0)
		segments := leader.partitionFiles(p, "*.log")
		segmentTime("1000")
		c.write(p, 2, 2*time.Second)
		w.shutDown(intact, leader)
		for _, name := range leader.partitionFiles(p, "leader-epoch-checkpoint") {
			w.mu.Lock()
			leader.overwriteLocked(name, "")
			w.mu.Unlock()
		}
		w.mu.Lock()
		lost := segments[len(segments)-1]
		w.history.add("fault", "remove %s on %s", path.Base(lost), leader.name)
		w.must(leader.disk.Remove(lost))
		leader.tampered[p.partitionID], w.tampered = true, true
		w.mu.Unlock()

		records := func() entries {
			w.mu.Lock()
			defer w.mu.Unlock()
			return stale.imageLocked().logLocked(p.partitionID)
		}
		before := records()
		w.startUp(leader, stale)
		wait(w.ctx, 15*time.Second)
		// While it lacks those offsets, the leader neither truncates the follower nor admits it.
		if got := records(); !slices.Equal(got, before) {
			return fmt.Errorf("the follower has %d records, want %d", len(got), len(before))
		}
		if now, _ := w.replicasOf(eventsTopic); slices.Contains(now.ISR, int32(stale.host)) {
			return fmt.Errorf("the diverged follower is in the ISR %v", now.ISR)
		}
		w.startUp(intact)
		c.verify()
		if got := records(); !slices.Equal(got.below(diverged), before.below(diverged)) || slices.Contains(got, before[diverged]) {
			return fmt.Errorf("the follower was not truncated at offset %d: %v", diverged, got)
		}
		return nil
	})
}

// The leader may have died and lost that batch, so that the follower has the last copy.
func TestAFollowerKeepsAnUnvalidatedBatchUntilItsLeaderResponds(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		c.inOneSegment()
		p, replicas := w.replicasOf(eventsTopic)
		leader, follower, other := replicas[0], replicas[1], replicas[2]
		c.write(p, 2, time.Second)
		w.shutDown(other)
		c.write(p, 1, time.Second)
		w.startUp(other)
		wait(w.ctx, 5*time.Second)
		w.shutDown(follower)
		dir := path.Dir(follower.partitionFiles(p, "*.log")[0])
		w.mu.Lock()
		follower.overwriteLocked(dir+"/leader-epoch-checkpoint", "0\n1\n0 0\n") // as after a crash
		w.must(follower.disk.Remove(dir + "/barnabas.manifest"))
		w.net.block(leader.host, follower.host, 12*time.Second)
		w.mu.Unlock()
		w.startUp(follower)
		wait(w.ctx, 10*time.Second)
		if cut := follower.partitionFiles(p, "*.cut"); len(cut) > 0 {
			return fmt.Errorf("without its leader, the follower has quarantined %v", cut)
		}
		wait(w.ctx, 20*time.Second)
		if len(follower.partitionFiles(p, "*.cut")) == 0 {
			return fmt.Errorf("%s has not fetched the batch again", follower.name)
		}
		c.verify()
		return nil
	})
}

// It may be elected before it has fetched that batch again, as when its disk is full.
func TestAnEligibleFollowerKeepsAnUnvalidatedBatch(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		c.inOneSegment()
		p, replicas := w.replicasOf(eventsTopic)
		follower, other := replicas[1], replicas[2]
		c.write(p, 2, time.Second)
		w.shutDown(other)
		c.write(p, 1, time.Second)
		w.shutDown(follower)
		dir := path.Dir(follower.partitionFiles(p, "*.log")[0])
		w.mu.Lock()
		follower.overwriteLocked(dir+"/leader-epoch-checkpoint", "0\n1\n0 0\n") // as after a crash
		w.must(follower.disk.Remove(dir + "/barnabas.manifest"))
		w.mu.Unlock()

		w.startUp(follower)
		wait(w.ctx, 10*time.Second)
		if cut := follower.partitionFiles(p, "*.cut"); len(cut) > 0 {
			return fmt.Errorf("the eligible follower has quarantined %v", cut)
		}
		w.startUp(other)
		c.verify()
		return nil
	})
}
