package simulation

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The tests of this file stage, on an idle cluster, what few random seeds reach.

// replicasOf returns a partition and its machines, the leader's first.
func (w *world) replicasOf(topic string) (p partition, machines []*machine) {
	all := w.tree.partitions()
	p = all[slices.IndexFunc(all, func(p partition) bool { return p.Topic == topic })]
	machines = append(machines, w.machines[p.Leader-1])
	for _, id := range p.Replicas {
		if id != p.Leader {
			machines = append(machines, w.machines[id-1])
		}
	}
	return p, machines
}

// write produces n batches, with a pause after each.
func (c *client) write(p partition, n int, pause time.Duration) {
	for range n {
		c.eventually(func() error { return c.writable(p.TopicPartition) })
		wait(c.w.ctx, pause)
	}
}

// shutDown stops brokers in turn, until startUp.
func (w *world) shutDown(machines ...*machine) {
	for _, m := range machines {
		w.mu.Lock()
		m.gone = true
		p := m.process
		w.mu.Unlock()
		w.history.add("fault", "shut down %s", m.name)
		p.terminate()
		<-p.exited
	}
}

func (w *world) startUp(machines ...*machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range machines {
		m.gone = false
	}
}

func (m *machine) partitionFiles(p partition, patterns ...string) []string {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	return m.partitionFilesLocked(p.partitionID, patterns...)
}

// editTopicID rewrites the partition.metadata of a stopped broker, and keeps its time.
func (m *machine) editTopicID(p partition, edit func(string) string) {
	name := m.partitionFiles(p, "partition.metadata")[0]
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.overwriteLocked(name, edit(string(m.readLocked(name))))
}

func (m *machine) overwriteLocked(name, text string) {
	info, err := m.disk.Stat(name)
	m.w.must(err)
	m.w.history.add("fault", "overwrite %s on %s with %q", name, m.name, text)
	m.w.must(vfs.WriteFile(m.disk, name, []byte(text), 0o644))
	m.w.must(m.disk.SetModTime(name, info.ModTime()))
}

// strays counts the logs that were set aside.
func (w *world) strays() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		for _, dir := range m.dirs {
			list, _ := m.disk.ReadDir(dir)
			for _, f := range list {
				if matches(f.Name(), "*.stray-*") {
					n++
				}
			}
		}
	}
	return n
}

const topicIDAt = len("version: 0\ntopic_id: ")

func unrelatedID(text string) string { return text[:topicIDAt] + wire.NewUUID().String() }

//race:both divides its variants
func TestCorruptTopicIDHeals(t *testing.T) {
	for name, edit := range map[string]func(string) string{
		"several characters": func(text string) string { return text[:topicIDAt+2] + "-----" + text[topicIDAt+7:] },
		"whole id":           unrelatedID,
		"whole file":         func(text string) string { return strings.Repeat("\x00", len(text)) },
	} {
		for _, role := range []string{"follower", "last in sync"} {
			if !inThisRun(name == "whole id") {
				continue
			}
			t.Run(name+"/"+role, func(t *testing.T) {
				onIdleCluster(t, 1, func(c *client) error {
					w := c.w
					p, replicas := w.replicasOf(eventsTopic)
					c.write(p, 3, time.Second)
					if role == "follower" {
						replicas = replicas[2:]
					}
					w.shutDown(replicas...)
					replicas[len(replicas)-1].editTopicID(p, edit)
					w.startUp(replicas...)
					if c.verify(); w.strays() > 0 {
						return fmt.Errorf("the log of %v was set aside", p)
					}
					return nil
				})
			})
		}
	}
}

// No peer can identify a log whose records they have all deleted, but its manifest can.
func TestCorruptTopicIDOfAnOutdatedLogHeals(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		p, replicas := w.replicasOf(expiringTopic)
		c.write(p, 2, time.Second)
		w.shutDown(replicas[2])
		c.write(p, 5, 4*time.Second)
		replicas[2].editTopicID(p, unrelatedID)
		w.startUp(replicas[2])
		if c.verify(); w.strays() != 0 {
			return fmt.Errorf("%d logs were set aside", w.strays())
		}
		return nil
	})
}

func TestDeletedTopicsLogWithCorruptIDIsNotAdopted(t *testing.T) {
	for name, edit := range map[string]func(string) string{
		"unparsable": func(text string) string { return "x" + text },
		"whole id":   unrelatedID,
	} {
		t.Run(name, func(t *testing.T) {
			onIdleCluster(t, 1, func(c *client) error {
				w := c.w
				p, replicas := w.replicasOf(scratchTopic)
				c.write(p, 2, time.Second)
				victim := replicas[2]
				w.shutDown(victim)
				request := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 2000, TopicNames: []string{scratchTopic}}
				c.eventually(func() error {
					if call[*kmsg.DeleteTopicsResponse](c, max(w.tree.controller(), 1), request); w.tree.node(znode.TopicPath(scratchTopic)) != nil {
						return fmt.Errorf("%s is not deleted", scratchTopic)
					}
					return nil
				})
				record := znode.DeletedReplicasPath(int32(victim.host)) + "/" + p.topicID.String()
				w.must(w.zk.admin.Delete(w.ctx, record, -1)) // a Kafka controller writes none
				create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{{
					Topic: scratchTopic, NumPartitions: -1, ReplicationFactor: -1,
					ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: p.Replicas}},
					Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("-1")}},
				}}}
				if r := call[*kmsg.CreateTopicsResponse](c, w.tree.controller(), create); r == nil || r.Topics[0].ErrorCode != 0 {
					return fmt.Errorf("creating the topic: %+v", r)
				}
				c.write(p, 8, 0)
				victim.editTopicID(p, edit)
				if name == "whole id" { // a write has changed the time too
					w.must(victim.disk.SetModTime(victim.partitionFiles(p, "partition.metadata")[0], time.Now()))
				}
				w.startUp(victim)
				if c.verify(); w.strays() != 1 {
					return fmt.Errorf("%d logs were set aside", w.strays())
				}
				return nil
			})
		})
	}
}

// Retention has deleted on the followers what the leader is missing, and is then turned off.
func TestMissingRecordsThatExpiredOnTheOtherReplicas(t *testing.T) {
	// After two seconds alone, a leader gives up handing over.
	for name, alone := range map[string]time.Duration{"alone": 10 * time.Second, "handover": 0} {
		t.Run(name, func(t *testing.T) {
			onIdleCluster(t, 1, func(c *client) error {
				w := c.w
				p, replicas := w.replicasOf(expiringTopic)
				retain := func(ms string) {
					c.eventually(func() error { return c.setConfig(expiringTopic, "retention.ms", ms).Err() })
				}
				retain("-1")
				c.write(p, 4, 4*time.Second)
				victim, others := replicas[0], replicas[1:]
				w.shutDown(others...)
				w.shutDown(victim) // the last in sync
				w.startUp(others...)
				retain("1000")
				wait(w.ctx, 6*time.Second)
				retain("-1")
				w.shutDown(others...)
				w.must(victim.disk.Remove(victim.partitionFiles(p, "*.log")[0]))
				if alone > 0 {
					w.startUp(victim)
					wait(w.ctx, alone)
				}
				w.startUp(others...)
				wait(w.ctx, 3*time.Second)
				w.startUp(victim)
				c.eventually(c.healthy)
				c.eventually(func() error {
					if why := c.why(expiringTopic); strings.Contains(why, " are missing on ") {
						return fmt.Errorf("%v is not repaired: %s", p, why)
					}
					return nil
				})
				c.verify()
				return nil
			})
		})
	}
}

// The leader and one follower lack the same segment. The other follower's log starts after it,
// which the topic's settings do not explain.
func TestStartOffsetOfOneFollowerDeletesNoIntactRecords(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		p, replicas := w.replicasOf(expiringTopic)
		retain := func(ms string) {
			c.eventually(func() error { return c.setConfig(expiringTopic, "retention.ms", ms).Err() })
		}
		retain("-1")
		c.write(p, 4, 4*time.Second)
		leader, damaged, expired := replicas[0], replicas[1], replicas[2]
		w.shutDown(expired, damaged, leader)
		expired.full.Store(&fullDisk{until: time.Now().Add(10 * time.Second), free: diskSize / 20}) // so it expires on its own
		w.startUp(expired)
		retain("1000")
		wait(w.ctx, 6*time.Second)
		retain("-1")
		w.shutDown(expired)
		var repairs []func()
		for _, m := range []*machine{leader, damaged} {
			name := m.partitionFiles(p, "*.log")[1]
			data, err := vfs.ReadFile(m.disk, name, 1<<20)
			w.must(errors.Join(err, m.disk.Remove(name)))
			repairs = append(repairs, func() { w.must(vfs.WriteFile(m.disk, name, data, 0o644)) })
		}
		first := leader.partitionFiles(p, "*.log")[0]
		w.startUp(leader)
		wait(w.ctx, 10*time.Second) // it gives up handing over
		w.startUp(damaged, expired)
		wait(w.ctx, 20*time.Second)
		if why := c.why(expiringTopic); !strings.Contains(why, " are missing on ") || leader.partitionFiles(p, "*.log")[0] != first {
			return fmt.Errorf("the leader has deleted %s; why: %s", first, why)
		}
		w.shutDown(expired, damaged, leader)
		for _, restore := range repairs {
			restore()
		}
		w.startUp(replicas...)
		c.verify()
		return nil
	})
}

// Retention leaves the peers no batch that could identify the log.
func TestCorruptTopicIDOfTheLastInSyncReplicaWithoutCommonRecords(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		p, replicas := w.replicasOf(expiringTopic)
		c.write(p, 1, 3*time.Second) // the followers learn the high watermark
		victim, others := replicas[0], replicas[1:]
		w.shutDown(others...)
		w.shutDown(victim)
		victim.editTopicID(p, func(text string) string { return text[:topicIDAt] + "abcdefghijklmnopqrstug" })
		w.startUp(others...)
		wait(w.ctx, 20*time.Second)
		w.startUp(victim)
		c.verify()
		return nil
	})
}

// The election waits for the log to be identified, and no high watermark rises without a leader.
func TestCorruptTopicIDOfAnUnlistedLogHealsWithoutALeader(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		p, replicas := w.replicasOf(eventsTopic)
		c.write(p, 1, 0)
		victim, others := replicas[0], replicas[1:]
		w.shutDown(others...)
		w.shutDown(victim)
		victim.editTopicID(p, unrelatedID)
		logDir := path.Dir(victim.partitionFiles(p, "partition.metadata")[0])
		w.mu.Lock()
		victim.removeMatchingLocked(logDir, "barnabas*") // a new log has no manifest after a crash
		for _, m := range others {
			for _, dir := range m.dirs {
				for _, name := range m.filesLocked(dir, "replication-offset-checkpoint", "recovery-point-offset-checkpoint") {
					m.overwriteLocked(name, "corrupt")
				}
			}
		}
		w.mu.Unlock()
		w.startUp(replicas...)
		if c.verify(); w.strays() > 0 {
			return fmt.Errorf("the log of %v was set aside", p)
		}
		return nil
	})
}

// The manifest corrects the id, however late the peers start.
func TestCorruptTopicIDNeedsNoPeer(t *testing.T) {
	for name, absence := range map[string]time.Duration{"brief": 8 * time.Second, "long": time.Minute} {
		t.Run(name, func(t *testing.T) {
			onIdleCluster(t, 1, func(c *client) error {
				w := c.w
				p, replicas := w.replicasOf(eventsTopic)
				c.write(p, 3, time.Second)
				victim, others := replicas[0], replicas[1:]
				w.shutDown(others...)
				w.shutDown(victim)
				victim.editTopicID(p, func(text string) string { return text[:topicIDAt] + "abcdefghijklmnopqrstug" })
				w.startUp(victim)
				wait(w.ctx, absence)
				if why := c.why(eventsTopic); strings.Contains(why, "abcdefghijklmnopqrstug") {
					return fmt.Errorf("after %v alone, why says %s", absence, why)
				}
				w.startUp(others...)
				c.verify()
				return nil
			})
		})
	}
}

// A follower ignores the offsets beside a diverging epoch, and drops a log start offset that
// it has not applied by the end of the leader epoch. An idle leader must send them again.
func TestSessionRepeatsTheOffsetsThatAFollowerIgnored(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		p, replicas := w.replicasOf(eventsTopic)
		c.write(p, 1, 0)
		w.shutDown(replicas[2])
		wait(w.ctx, 3*time.Second)
		p, _ = w.replicasOf(eventsTopic)
		request := kmsg.NewPtrFetchRequest()
		request.Version, request.ReplicaID, request.SessionEpoch, request.MaxBytes = 12, int32(replicas[2].host), 0, 1<<20
		fetch := func(leaderEpoch int32, offset int64) *kmsg.FetchResponseTopicPartition {
			part := kmsg.NewFetchRequestTopicPartition()
			part.Partition, part.CurrentLeaderEpoch, part.FetchOffset, part.LastFetchedEpoch = p.Partition, leaderEpoch, offset, 0
			request.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
			r := call[*kmsg.FetchResponse](c, p.Leader, request)
			if r == nil || len(r.Topics) == 0 {
				return nil
			}
			request.SessionID, request.SessionEpoch = r.SessionID, request.SessionEpoch+1
			return &r.Topics[0].Partitions[0]
		}
		first := fetch(-1, 100)
		if first == nil || first.DivergingEpoch.Epoch != 0 {
			return fmt.Errorf("no divergence: %+v", first)
		}
		for _, epoch := range []int32{-1, p.LeaderEpoch} {
			if r := fetch(epoch, first.DivergingEpoch.EndOffset); r == nil || r.ErrorCode != 0 || r.HighWatermark != first.HighWatermark {
				return fmt.Errorf("the response in leader epoch %d is %+v", epoch, r)
			}
		}
		return nil
	})
}

// A follower whose own retention is stuck on a damaged segment depends on the leader's log start offset.
func TestIdleSessionLearnsThatRetentionMovedTheLogStart(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		p, _ := c.w.replicasOf(expiringTopic)
		c.write(p, 1, time.Second)
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset = p.Partition, c.fetch(p.partitionID, 0, 0).HighWatermark
		request := kmsg.NewPtrFetchRequest()
		request.Version, request.SessionEpoch, request.MaxBytes = 12, 0, 1<<20
		request.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		start := int64(-1)
		for range 30 {
			r := call[*kmsg.FetchResponse](c, p.Leader, request)
			if r == nil || r.SessionID == 0 {
				return fmt.Errorf("no session: %+v", r)
			}
			if len(r.Topics) > 0 {
				start = r.Topics[0].Partitions[0].LogStartOffset
			}
			request.SessionID, request.SessionEpoch, request.Topics = r.SessionID, request.SessionEpoch+1, nil
			wait(c.w.ctx, time.Second)
		}
		if want := c.earliest(p.TopicPartition); start != want || want != part.FetchOffset {
			return fmt.Errorf("the session has log start offset %d, the leader %d, and the log ends at %d", start, want, part.FetchOffset)
		}
		return nil
	})
}
