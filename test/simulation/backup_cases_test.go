package simulation

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/backup"
	"barnabas/internal/bucket/memory"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/bank"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// errReported ends a case whose failure is already a violation.
var errReported = errors.New("see above")

// onBackedUpCluster runs a script on a cluster that takes snapshots only on request, with round trips
// of up to 2 ms. Topic t has a partition on each broker.
func onBackedUpCluster(t *testing.T, script func(backedUp) error) {
	onClusterWithMaxLag(t, time.Hour, script)
}

// onClusterWithMaxLag is onBackedUpCluster with a backup.max.lag.ms.
func onClusterWithMaxLag(t *testing.T, maxLag time.Duration, script func(backedUp) error) {
	simulate := func(seed uint64, _ []fault, h *history, totals *totals) {
		h.start = time.Now()
		store := &backups{memory.New(), map[string]string{
			"backup.max.lag.ms": fmt.Sprint(maxLag.Milliseconds()), "backup.exclude.topics": "scratch.*",
			"transaction.state.log.num.partitions": "1",
			"auto.leader.rebalance.enable":         "false", "share.coordinator.state.topic.min.isr": "1",
		}}
		x := startBackedUp(newRandom(seed), h, totals, store, time.Millisecond, false)
		defer x.destroy()
		x.w.net.setDistance(0)
		if x.eventually(x.healthy) && x.create("t", 3, 1, 2, 3) {
			if err := script(x); err != nil {
				h.violate(restorable, "%v", err)
			}
		}
	}
	runSeed(t, settings{simulate: simulate, logs: readSettings(t).logs}, 1, &totals{})
}

func (x backedUp) transactional() (s *session) {
	x.eventually(func() error {
		if s = x.initProducer(&x.name); s == nil {
			return errors.New("no transaction coordinator")
		}
		return nil
	})
	return s
}

// commit returns how long the commit of the session's transaction took.
func (x backedUp) commit(s *session) (time.Duration, error) {
	began := time.Now()
	end := &kmsg.EndTxnRequest{Version: 3, TransactionalID: x.name, ProducerID: s.id, ProducerEpoch: s.epoch, Commit: true}
	if s.v2 {
		end.Version = 5
	}
	r, code := coordinate(x.client, transactionCoordinator, x.name, end, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if code != wire.None {
		return 0, code
	}
	if s.v2 {
		s.id = r.ProducerID
		s.epoch = r.ProducerEpoch
		clear(s.sequences)
	}
	return time.Since(began), nil
}

// reassignTo gives the only partition of a topic these replicas, and makes the first its leader.
func (x backedUp) reassignTo(topic string, replicas ...int32) bool {
	request := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 2000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}},
	}}
	call[*kmsg.AlterPartitionAssignmentsResponse](x.client, x.w.tree.controller(), request)
	return x.eventually(func() error {
		electPreferred(x.client)
		state, err := znode.DecodePartitionState(x.w.tree.data(znode.StatePath(topic, 0)))
		if err != nil || state.Leader != replicas[0] || len(state.ISR) != len(replicas) {
			return fmt.Errorf("%s has not moved: %+v, %v", topic, state, err)
		}
		return x.healthy()
	})
}

// others returns the brokers that are not the controller.
func (x backedUp) others() (first, second int32) {
	controller := x.w.tree.controller()
	return controller%3 + 1, (controller+1)%3 + 1
}

func TestHowLongACutDefersCommits(t *testing.T) {
	onBackedUpCluster(t, func(x backedUp) error {
		s, tp := x.transactional(), wire.TopicPartition{Topic: "t"}
		s.v2 = true
		slowestCommit := func(n int) (slowest time.Duration, err error) {
			for i := 0; i < n && err == nil; i++ {
				took := time.Duration(0)
				if err = x.produce(s, tp, &transaction{}).Err(); err == nil {
					took, err = x.commit(s)
				}
				slowest = max(slowest, took)
			}
			return slowest, err
		}
		usual, err := slowestCommit(10)
		if err != nil {
			return err
		}
		var cutting sync.WaitGroup
		operator := backedUp{client: x.w.newClient(x.ctx, "operator", x.rng.fork())}
		cutting.Go(func() {
			defer operator.close()
			for range 20 {
				operator.backUpNow(nil)
			}
		})
		healthy, err := slowestCommit(60)
		cutting.Wait()
		if err != nil {
			return err
		}

		// A controller takes the leases, and is never heard of again.
		if err := x.produce(s, tp, &transaction{}).Err(); err != nil {
			return err
		}
		plain := x.initProducer(nil)
		for _, step := range []string{"prepare", "lease"} {
			for broker := int32(1); broker <= 3; broker++ {
				if err := x.ask(broker, "cut.step", map[string]string{"ID": "dead", "Step": step}, new(any)); err != nil {
					return err
				}
			}
		}
		began := time.Now()
		if err := x.produce(plain, tp, nil).Err(); err != nil {
			return err
		}
		produce := time.Since(began)
		worst, err := x.commit(s)
		result := fmt.Sprintf("a commit takes up to %v without cuts, %v with them, and %v under a dead controller, "+
			"under which a plain produce takes %v", usual, healthy, worst, produce)
		t.Log(result)
		deferred := healthy < 50*time.Millisecond && worst > txn.MaxLease/2 && worst < txn.MaxLease+usual
		if err == nil && (!deferred || produce > 10*time.Millisecond) {
			err = errors.New(result)
		}
		return err
	})
}

// A power loss takes the commit marker of one partition. Until it is written again, a cut would have the
// transaction committed in the other partition, and a restore would abort it in this one.
func TestCutWaitsForATransactionToBeReconciled(t *testing.T) {
	onBackedUpCluster(t, func(x backedUp) error {
		coordinator, victim := x.others()
		solo, m := wire.TopicPartition{Topic: "solo"}, x.w.machines[victim-1]
		if x.transactional() == nil || !x.reassignTo("__transaction_state", coordinator, x.w.tree.controller()) {
			return errReported
		}
		if !x.create(solo.Topic, 1, victim) || !x.create("other", 1, coordinator) {
			return errReported
		}
		s := x.transactional()
		for _, tp := range []wire.TopicPartition{solo, {Topic: "other"}} {
			add := &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: x.name, ProducerID: s.id, ProducerEpoch: s.epoch}
			add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: tp.Topic, Partitions: []int32{0}}}
			coordinate(x.client, transactionCoordinator, x.name, add, func(r *kmsg.AddPartitionsToTxnResponse) int16 {
				return r.Topics[0].Partitions[0].ErrorCode // after which the produce fails
			})
			if err := x.produce(s, tp, &transaction{}).Err(); err != nil {
				return err
			}
		}
		writeBack(m.disk, path.Join(m.dirs[0], solo.String()))
		if _, err := x.commit(s); err != nil {
			return err
		}
		wait(x.ctx, 100*time.Millisecond)
		const apart = 40 * time.Second
		x.w.mu.Lock()
		m.powerOffLocked(time.Second)
		m.damageLocked(m.disk.CrashClone(vfs.LoseUnsynced, x.rng.Rand))
		x.w.mu.Unlock()
		x.w.net.block(m.host, host(coordinator), apart)
		reconciled := time.Now().Add(apart)
		waited := false
		done := x.backUpNow(func(r backup.NowResponse) {
			waited = waited || strings.Contains(fmt.Sprint(r.Status.Problems), "solo-0: a transaction that was open at a possible loss")
		})
		if !done || !waited || time.Now().Before(reconciled) {
			return fmt.Errorf("the cut has waited for the marker: %t, and is complete: %t", waited, done)
		}
		isWhole := func(c backedUp, _ backup.Report) error {
			for _, topic := range []string{solo.Topic, "other"} {
				v, err := c.readAll(c.w.tree.id(wire.TopicPartition{Topic: topic}), readCommitted)
				if err != nil || len(v.visible) == 0 {
					return fmt.Errorf("the transaction is not in %s, which has %+v: %v", topic, v.log, err)
				}
			}
			return nil
		}
		if err := isWhole(x, backup.Report{}); err != nil {
			return fmt.Errorf("before the restore: %w", err)
		}
		return x.afterRestore(isWhole)
	})
}

// afterRestore destroys the cluster, and checks its restore.
func (x backedUp) afterRestore(check func(backedUp, backup.Report) error) error {
	x.destroy()
	restored := startBackedUp(x.rng.fork(), x.w.history, x.w.totals, x.w.backups, time.Millisecond, true)
	defer restored.destroy()
	if !restored.eventually(restored.healthy) {
		return errReported
	}
	report, ok := restored.restore()
	if !ok || !restored.eventually(restored.healthy) {
		return errReported
	}
	return check(restored, report)
}

//race:off simulates a long time, and TestBackup runs the same code amid faults
func TestCutsGoOnWithoutUnreadableGroupsAndExcludedTopics(t *testing.T) {
	onBackedUpCluster(t, func(x backedUp) error {
		b := bank.New(bank.Options{Rate: 4, Interval: time.Second})
		if err := b.Create(x.ctx, x.cluster); err != nil {
			return err
		}
		run := b.Start(x.ctx, x.cluster)
		defer run.Stop()
		victim, _ := x.others()
		if run.Await(2) != nil || !x.reassignTo("__share_group_state", victim) || !x.create("scratch", 1, victim) || !x.backUpNow(nil) {
			return errors.New("the bank is not backed up")
		}
		writeOnly := jute.ACL{Perms: jute.PermWrite, ID: jute.ID{Scheme: "world", ID: "anyone"}}
		if _, _, err := x.w.zk.admin.Create(x.ctx, "/consumers/locked", nil, zookeeper.Persistent); err != nil {
			return err
		}
		if _, _, err := x.w.zk.admin.Create(x.ctx, "/consumers/locked/offsets", nil, zookeeper.Persistent, writeOnly); err != nil {
			return err
		}
		x.w.machines[victim-1].current().exit(time.Hour)
		var problems []string
		if !x.backUpNow(func(r backup.NowResponse) { problems = r.Status.Problems }) {
			return errReported
		}
		if !strings.Contains(fmt.Sprint(problems), "older offsets, or none, for 2 of the groups") {
			return fmt.Errorf("the status has the problems %q", problems)
		}
		run.Stop()
		return x.afterRestore(func(restored backedUp, report backup.Report) error {
			warnings := strings.Join(report.Warnings, "\n")
			named := strings.Contains(warnings, ": bank-reviewer, locked") && strings.Contains(warnings, "excluded from the backup: scratch")
			if !named || restored.w.tree.node(znode.TopicPath("scratch")) != nil {
				return fmt.Errorf("the excluded topic is back, or these are the wrong warnings: %s", warnings)
			}
			return b.Start(restored.ctx, restored.cluster).Finish().Without(bank.Lost).Err()
		})
	})
}
