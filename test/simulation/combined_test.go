package simulation

import (
	"errors"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
)

// The tests of this file combine faults that random seeds seldom do.

// flipBatch flips the second bit of a byte in the nth batch of a stopped replica's first segment.
func (m *machine) flipBatch(p partition, n, at int) {
	name := m.partitionFiles(p, "*.log")[0]
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	data, pos := m.readLocked(name), 0
	s := record.Split(data)
	for s.Next(); n > 0; n-- {
		pos += len(s.Batch())
		s.Next()
	}
	m.flipLocked(name, data, pos+at, 1)
	m.corrupt = append(m.corrupt, corruptBatch{partitionID: p.partitionID, data: s.Batch()})
	m.tampered[p.partitionID], m.w.tampered = true, true
}

// inOneSegment keeps the logs of eventsTopic from rolling.
func (c *client) inOneSegment() {
	c.eventually(func() error { return c.setConfig(eventsTopic, "segment.ms", "3600000").Err() })
	wait(c.w.ctx, time.Second)
}

// writeEpochsOneAndThree writes two batches in leader epoch 1 and n in epoch 3, while one replica is down.
func (c *client) writeEpochsOneAndThree(n int) (p partition, leader, intact, lagging *machine) {
	w := c.w
	c.inOneSegment()
	p, replicas := w.replicasOf(eventsTopic)
	w.shutDown(replicas[2])
	c.write(p, 2, time.Second)
	for _, m := range replicas[:2] {
		w.shutDown(m)
		w.startUp(m)
		wait(w.ctx, 3*time.Second)
	}
	c.write(p, n, time.Second)
	return p, replicas[0], replicas[1], replicas[2]
}

func TestAFollowerWithAFutureEpochInItsCheckpointAndLastBatchRejoins(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		c.inOneSegment()
		p, replicas := w.replicasOf(eventsTopic)
		c.write(p, 3, time.Second)
		m := replicas[2]
		w.shutDown(m)
		m.flipBatch(p, 2, epochAt+2)
		name := m.partitionFiles(p, "leader-epoch-checkpoint")[0]
		w.mu.Lock()
		m.overwriteLocked(name, "0\n1\n512 0\n")
		w.mu.Unlock()
		w.startUp(m)
		c.verify()
		return nil
	})
}

// The follower's checkpoint has lost the epoch of the only intact copy, so its log seems to diverge.
func TestALeaderTruncatesNoFollowerWhereItsOwnLogIsCorrupt(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		c.inOneSegment()
		p, replicas := w.replicasOf(eventsTopic)
		leader, intact, empty := replicas[0], replicas[1], replicas[2]
		w.shutDown(empty)
		c.write(p, 1, 2*time.Second)
		w.shutDown(intact, leader)
		names := intact.partitionFiles(p, "leader-epoch-checkpoint")
		w.mu.Lock()
		intact.overwriteLocked(names[0], "0\n1\n0 0\n")
		w.mu.Unlock()
		leader.flipBatch(p, 0, record.BatchHeaderSize)
		w.startUp(leader, intact)
		wait(w.ctx, 10*time.Second)
		w.startUp(empty)
		c.verify()
		return nil
	})
}

//race:both divides its variants
func TestALeadersWrongEpochDoesNotSpreadWithoutItsCheckpoint(t *testing.T) {
	for name, batch := range map[string]int{"raised": 1, "last lowered": 2} {
		if !inThisRun(batch == 1) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			onIdleCluster(t, 1, func(c *client) error {
				w := c.w
				p, leader, intact, lagging := c.writeEpochsOneAndThree(1)
				w.shutDown(intact, leader)
				name := leader.partitionFiles(p, "leader-epoch-checkpoint")[0]
				w.mu.Lock()
				leader.overwriteLocked(name, "")
				w.mu.Unlock()
				leader.flipBatch(p, batch, magicAt-1)
				w.startUp(leader, intact, lagging)
				wait(w.ctx, 5*time.Second)
				c.verify()
				return nil
			})
		})
	}
}

// To the stale replica, that looks like a ZooKeeper that was restored from a backup.
func TestAStaleReplicaWithAllItsEpochsRaisedCostsNoRecords(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		c.inOneSegment()
		p, replicas := w.replicasOf(eventsTopic)
		c.write(p, 3, time.Second)
		stale := replicas[2]
		w.shutDown(stale)
		c.write(p, 3, time.Second)
		w.shutDown(replicas[:2]...)
		for n := range 3 {
			stale.flipBatch(p, n, epochAt+2)
		}
		name := stale.partitionFiles(p, "leader-epoch-checkpoint")[0]
		w.mu.Lock()
		stale.overwriteLocked(name, "0\n1\n512 0\n")
		w.mu.Unlock()
		w.startUp(stale)
		wait(w.ctx, 8*time.Second)
		w.startUp(replicas[:2]...)
		c.verify()
		return nil
	})
}

// The others have compacted that batch away.
func TestAStaleReplicaWhoseOnlyBatchHasARaisedEpochIsNotElected(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		p, replicas := w.replicasOf(compactedTopic)
		leader, other, stale := replicas[0], replicas[1], replicas[2]
		c.write(p, 1, time.Second)
		w.shutDown(stale)
		c.write(p, 40, 300*time.Millisecond)
		wait(w.ctx, 10*time.Second)
		w.shutDown(other)
		w.shutDown(leader)
		stale.flipBatch(p, 0, magicAt-1)
		w.mu.Lock()
		for _, m := range []*machine{leader, stale} {
			for _, dir := range m.dirs {
				w.must(errors.Join(m.disk.RemoveAll(dir+"/.kafka_cleanshutdown"), m.disk.RemoveAll(dir+"/.barnabas_boot_id"),
					m.disk.RemoveAll(dir+"/recovery-point-offset-checkpoint")))
			}
		}
		w.mu.Unlock()
		w.startUp(replicas...)
		c.verify()
		return nil
	})
}
