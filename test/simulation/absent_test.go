package simulation

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// startCreating re-creates and fills a topic while brokers are down, in every fourth seed. It has random
// numbers of its own, and no seed of TestSeedsThatFailed is among those, so they keep their course.
func (w *world) startCreating(seed uint64) (stop func()) {
	if seed%4 != 3 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(w.ctx)
	rng := newRandom(^seed)
	var actors sync.WaitGroup
	for i, run := range []func(*client){createDuringOutages, idempotentProducer(scratchTopic)} {
		c := w.newClient(ctx, fmt.Sprint("creator", i+1), rng.fork())
		actors.Go(func() {
			defer c.close()
			run(c)
		})
	}
	return func() {
		cancel()
		actors.Wait()
	}
}

func createDuringOutages(c *client) {
	for wait(c.ctx, c.rng.between(0, time.Second)) {
		if len(c.w.tree.children(znode.BrokerIDs)) == len(c.w.machines) || c.w.tree.controller() < 0 {
			continue
		}
		recreateTopic(c)
		if c.w.tree.node(znode.TopicPath(scratchTopic)) != nil {
			wait(c.ctx, c.rng.between(longestFault, 2*longestFault)) // for further faults to meet it
		}
	}
}

// removalRecorded notes the log of a replica that is removed while out of sync. After a restore that
// nothing shows, it may have records which it would have set aside, had it followed the new leader.
func (w *world) removalRecorded(name string) {
	broker, _ := znode.ParseBrokerID(path.Base(path.Dir(name))) // the controller wrote it
	for _, p := range w.tree.partitions() {
		if name == znode.RemovedReplicaPath(broker, p.topicID, p.Partition) && !slices.Contains(p.ISR, broker) {
			w.mu.Lock()
			w.ledger.noteSetAside(p.partitionID, w.machines[broker-1].imageLocked().logLocked(p.partitionID))
			w.mu.Unlock()
		}
	}
}

// unappliedRemovals lists the records of removed replicas that their brokers have left.
func (w *world) unappliedRemovals() (left []string) {
	for _, m := range w.machines {
		for _, name := range w.tree.children(znode.DeletedReplicasPath(int32(m.host))) {
			if _, _, err := znode.ParseRemovedReplica(name); err == nil {
				left = append(left, fmt.Sprintf("the removed replica %s on %s", name, m.name))
			}
		}
	}
	return left
}

func (c *client) deleteScratch() error {
	request := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 2000, TopicNames: []string{scratchTopic}}
	call[*kmsg.DeleteTopicsResponse](c, max(c.w.tree.controller(), 1), request)
	if c.w.tree.node(znode.TopicPath(scratchTopic)) != nil {
		return errors.New("the topic is not deleted")
	}
	return nil
}

// moveScratch returns nil once the topic has these replicas.
func (c *client) moveScratch(replicas []int32) error {
	request := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 2000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: scratchTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}}
	call[*kmsg.AlterPartitionAssignmentsResponse](c, max(c.w.tree.controller(), 1), request)
	if p, _ := c.w.replicasOf(scratchTopic); !slices.Equal(p.Replicas, replicas) {
		return fmt.Errorf("the assignment is %v", p.Assignment)
	}
	return nil
}

func TestAPowerLossDoesNotAwaitAReplicaThatNeverFetched(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		absent := w.machines[2]
		w.shutDown(absent)
		c.eventually(c.deleteScratch)
		create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: scratchTopic, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}},
			Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("-1")}},
		}}}
		if r := call[*kmsg.CreateTopicsResponse](c, w.tree.controller(), create); r == nil || r.Topics[0].ErrorCode != 0 {
			return fmt.Errorf("creating the topic: %+v", r)
		}
		p, replicas := w.replicasOf(scratchTopic)
		c.write(p, 3, 0)
		// The leader also loses its disk, and with it its own account of the absent broker.
		w.mu.Lock()
		for _, m := range replicas[:2] {
			m.powerOffLocked(time.Second)
			w.must(m.disk.SyncAll("/"))
			m.damageLocked(m.disk.CrashClone(vfs.LoseUnsynced, nil))
		}
		replicas[0].damageLocked(vfs.NewMem())
		w.mu.Unlock()
		c.write(p, 1, 0)
		w.startUp(absent)
		c.verify()
		return nil
	})
}

//race:both divides its variants
func TestAReplicaIsRemovedWhileItsBrokerIsDown(t *testing.T) {
	reportLoss := func(loss znode.Loss) func(*client, partition, []*machine) {
		return func(c *client, p partition, _ []*machine) {
			loss.Topic = p.Topic
			loss.TopicID = p.topicID.String()
			loss.Broker = p.Leader
			loss.Timestamp = time.Now().UnixMilli()
			_, _, err := c.w.zk.admin.CreateRecursive(c.ctx, znode.LossPrefix(loss.Parent()), znode.EncodeLosses([]znode.Loss{loss}), zookeeper.PersistentSequential)
			c.w.must(err)
		}
	}
	for name, tc := range map[string]struct {
		meanwhile func(c *client, p partition, remaining []*machine)
		strays    int
	}{
		"the partition is healthy": {func(*client, partition, []*machine) {}, 0},
		"the topic is deleted":     {func(c *client, _ partition, _ []*machine) { c.eventually(c.deleteScratch) }, 0},
		"the partition is offline": {func(c *client, _ partition, remaining []*machine) { c.w.shutDown(remaining...) }, 1},
		"a loss is possible":       {reportLoss(znode.Loss{}), 1},
		"a plain loss is possible": {reportLoss(znode.Loss{SparesTransactions: true}), 1},
		"a loss is acknowledged":   {reportLoss(znode.Loss{Unclean: true, Acknowledged: true}), 1},
		"a container restarted":    {reportLoss(znode.Loss{NewMount: true, Acknowledged: true}), 0},
	} {
		if !inThisRun(name == "the partition is healthy" || name == "a loss is possible") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			onIdleCluster(t, 1, func(c *client) error {
				w := c.w
				p, replicas := w.replicasOf(scratchTopic)
				removed := replicas[2]
				c.write(p, 3, 0)
				w.shutDown(removed)
				c.eventually(func() error { return c.moveScratch(without(p.Replicas, []int32{int32(removed.host)})) })
				tc.meanwhile(c, p, replicas[:2])
				w.startUp(removed)
				c.eventually(func() error {
					if files := removed.partitionFiles(p, "*.log"); len(files) > 0 {
						return fmt.Errorf("%s still has %v", removed.name, files)
					}
					return nil
				})
				w.startUp(replicas...)
				if w.tree.node(znode.TopicPath(scratchTopic)) != nil {
					c.eventually(c.healthy)
					c.eventually(func() error { return c.moveScratch(p.Replicas) })
				}
				c.verify()
				if n := w.strays(); n != tc.strays {
					return fmt.Errorf("%d logs were set aside, want %d", n, tc.strays)
				}
				return nil
			})
		})
	}
}

func TestAReplicaIsRemovedFromARunningBrokerAfterAnUncleanElection(t *testing.T) {
	for name, tc := range map[string]struct {
		reachesLeader bool
		strays        int
	}{
		"before it has truncated": {false, 1},
		"after it has truncated":  {true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			onIdleCluster(t, 1, func(c *client) error {
				w := c.w
				others := without([]int32{1, 2, 3}, []int32{w.tree.controller()})[:2] // the controller may be a fourth broker
				complete := w.machines[others[0]-1]
				behind := w.machines[others[1]-1]
				c.eventually(c.deleteScratch)
				create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{{
					Topic: scratchTopic, NumPartitions: -1, ReplicationFactor: -1,
					ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: others}},
					Configs: []kmsg.CreateTopicsRequestTopicConfig{
						{Name: "retention.ms", Value: new("-1")},
						{Name: "min.insync.replicas", Value: new("1")},
						{Name: "unclean.leader.election.enable", Value: new("true")},
					},
				}}}
				if r := call[*kmsg.CreateTopicsResponse](c, w.tree.controller(), create); r == nil || r.Topics[0].ErrorCode != 0 {
					return fmt.Errorf("creating the topic: %+v", r)
				}
				p, _ := w.replicasOf(scratchTopic)
				c.write(p, 1, 0)
				w.shutDown(behind)
				c.write(p, 3, 0)
				w.shutDown(complete)
				w.startUp(behind)
				wait(w.ctx, time.Minute)

				if !tc.reachesLeader {
					w.net.block(complete.host, behind.host, 2*time.Minute)
				}
				w.startUp(complete)
				wait(w.ctx, 30*time.Second)
				c.eventually(func() error { return c.moveScratch([]int32{others[1], w.tree.controller()}) })
				c.eventually(func() error {
					if files := complete.partitionFiles(p, "*.log"); len(files) > 0 {
						return fmt.Errorf("%s still has %v", complete.name, files)
					}
					return nil
				})
				if n := w.strays(); n != tc.strays {
					return fmt.Errorf("%d logs were set aside, want %d", n, tc.strays)
				}
				return nil
			})
		})
	}
}

func TestAStartingBrokerCallsNoExistingTopicUnknown(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		controller := host(w.tree.controller())
		m := w.machines[int(controller)%len(w.machines)]
		p, _ := w.replicasOf(eventsTopic)
		w.shutDown(m)
		w.net.block(controller, m.host, longestFault) // so it serves before it has any metadata
		w.startUp(m)
		code := noResponse
		c.eventually(func() error {
			s := &session{id: 1 << 40, sequences: map[wire.TopicPartition]int32{}}
			code = c.send(int32(m.host), c.newProduce(s, p.TopicPartition, nil))
			if code == noResponse {
				return errors.New("the broker does not respond")
			}
			return nil
		})
		if code != wire.NotLeaderOrFollower {
			return fmt.Errorf("the first response to a write is %w", code)
		}
		return nil
	})
}
