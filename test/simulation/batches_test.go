package simulation

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const soleTopic, solePartitions = "sole", 7

// A sole replica that has crashed must begin a leader epoch of its own, whatever becomes of its batches.
//
//race:off repeats one scenario with each fault
func TestBatchesAfterACrashSurviveConflictsAndLostResponses(t *testing.T) {
	const always = 1000
	for name, fault := range map[string]struct {
		op       jute.Op
		times    int32
		conflict bool // otherwise the response is lost
	}{
		"one lost read":         {jute.OpMultiRead, 1, false},
		"every read lost":       {jute.OpMultiRead, always, false},
		"one lost write":        {jute.OpMulti, 1, false},
		"every write lost":      {jute.OpMulti, always, false},
		"one conflict":          {jute.OpMulti, 1, true},
		"every write conflicts": {jute.OpMulti, always, true},
	} {
		t.Run(name, func(t *testing.T) {
			onIdleCluster(t, 1, func(c *client) error {
				w := c.w
				var batches atomic.Int32
				err := c.crashSoleReplicas(func(op jute.Op, paths []string) (lose bool) {
					if op != fault.op || batches.Add(1) > fault.times {
						return false
					}
					if last := paths[len(paths)-1]; fault.conflict {
						_, err := w.zk.admin.Set(w.ctx, last, w.tree.data(last), zookeeper.AnyVersion)
						w.must(err)
					}
					return !fault.conflict
				})

				if failed := w.totals.lostBatches.Load() + w.totals.conflictingBatches.Load(); failed == 0 || failed > 10 {
					return fmt.Errorf("failed batches = %d, want 1 to 10", failed)
				}
				return err
			})
		})
	}
}

// crashSoleReplicas gives a broker partitions of one replica, kills it, and checks their epochs after its start.
func (c *client) crashSoleReplicas(beforeBatch func(jute.Op, []string) bool) error {
	w := c.w
	victim := w.machines[w.tree.controller()%3]
	topic := kmsg.CreateTopicsRequestTopic{Topic: soleTopic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(solePartitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{int32(victim.host)}})
	}
	call[*kmsg.CreateTopicsResponse](c, w.tree.controller(),
		&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	wait(w.ctx, 2*time.Second)

	w.mu.Lock()
	w.batchSize = 3
	victim.gone = true
	victim.process.exitLocked(0)
	w.mu.Unlock()
	wait(w.ctx, 2*sessionTimeout)

	before := w.leaderEpochs()
	w.zk.update(victim.host, func(f *follower) { f.beforeBatch = beforeBatch })
	w.startUp(victim)
	wait(w.ctx, 10*time.Second)

	sole := slices.DeleteFunc(w.tree.partitions(), func(p partition) bool { return p.Topic != soleTopic })
	if len(sole) != solePartitions {
		return fmt.Errorf("%s has %d partitions, want %d", znode.TopicPath(soleTopic), len(sole), solePartitions)
	}
	for _, p := range sole {
		// The broker raises the epoch, and its election does so again.
		if want := before[p.String()] + 2; p.Leader != int32(victim.host) || p.LeaderEpoch < want {
			return fmt.Errorf("%s has leader %d in epoch %d, want %d in at least %d", p, p.Leader, p.LeaderEpoch, victim.host, want)
		}
	}
	return c.healthy()
}
