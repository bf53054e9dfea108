package simulation

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The night is just long enough for a group to count as stalled.
//
//race:off waits most of the time
func TestRoutineWorkPostsNothing(t *testing.T) { runRoutine(t, withBothURLs, 1, 12*time.Minute) }

//tier:release simulates seven whole days
//race:off waits most of the time
func TestAWeekOfRoutineWorkPostsNothing(t *testing.T) {
	// Probes and empty fetches would take most of the time.
	rarelyPolling := func(id host, properties map[string]string) {
		withBothURLs(id, properties)
		properties["broker.failure.detection.ms"] = "120000"
		properties["replica.fetch.wait.max.ms"] = "20000"
		properties["replica.socket.timeout.ms"] = "60000"
		properties["replica.lag.time.max.ms"] = "60000"
	}
	runRoutine(t, rarelyPolling, 7, 24*time.Hour)
}

// routine is a producer and a service that run all the time, and the work of each day beside them.
type routine struct {
	*notifyRun
	stopInstance [2]func() // of the service
	isNight      atomic.Bool
}

// runRoutine ends with a real fault, which shows that the days were silent for the right reason.
func runRoutine(t *testing.T, configure func(host, map[string]string), days int, night time.Duration) {
	runWithReceiver(t, configure, func(n *notifyRun) error {
		r := &routine{notifyRun: n}
		stopWriting := r.inBackground("producer", writeClicks)
		defer stopWriting()
		for i := range r.stopInstance {
			r.startInstance(i)
			defer func() { r.stopInstance[i]() }()
		}

		for day := range days {
			for _, work := range []func() error{r.runNightlyJob, r.restartBrokers, r.deployService, r.moveReplicas, r.backfill} {
				if err := work(); err != nil {
					return fmt.Errorf("day %d: %w", day, err)
				}
			}

			r.isNight.Store(true)
			if err := r.expectWithin(night); err != nil {
				return fmt.Errorf("day %d: %w", day, err)
			}
			r.isNight.Store(false)
		}

		r.w.shutDown(r.w.machines[2])
		return r.expectWithin(90*time.Second, "began broker-down node 3", "began partition-under-replicated cluster")
	})
}

// inBackground repeats work. Once it is stopped, it calls each of last.
func (r *routine) inBackground(name string, work func(*client), last ...func(*client)) (stop func()) {
	c := r.w.newClient(r.ctx, name, r.rng.fork())
	ctx, cancel := context.WithCancel(r.ctx)
	var working sync.WaitGroup
	working.Go(func() {
		defer c.close()
		for work(c); wait(ctx, r.pause()); {
			work(c)
		}
		for _, f := range last {
			f(c)
		}
	})
	return func() {
		cancel()
		working.Wait()
	}
}

// pause is short enough for a member to take part in a rebalance, or at night to keep its session.
func (r *routine) pause() time.Duration {
	if r.isNight.Load() {
		return 30 * time.Second
	}
	return 3 * time.Second
}

func writeClicks(c *client) {
	tp := wire.TopicPartition{Topic: clicksTopic, Partition: c.rng.Int32N(clicksPartitions)}
	_ = writeAt(c, tp, time.Now()) // its leader may be restarting
}

func (r *routine) startInstance(i int) {
	m := &clicksReader{group: "service"}
	r.stopInstance[i] = r.inBackground("service", m.poll, m.leave)
}

// runNightlyJob reads for a minute and leaves, so that its group has a growing lag for the rest of the day.
func (r *routine) runNightlyJob() error {
	job := &clicksReader{group: "nightly"}
	stop := r.inBackground("job", job.poll, job.leave)
	wait(r.ctx, time.Minute)
	stop()

	if job.commits == 0 {
		return fmt.Errorf("group %s has committed nothing", job.group)
	}
	return nil
}

// restartBrokers leaves no pause between two brokers, so that some replica is behind for two minutes on end.
func (r *routine) restartBrokers() error {
	for _, m := range r.w.machines {
		r.w.shutDown(m)
		wait(r.ctx, 40*time.Second)
		r.w.startUp(m)
		if err := r.awaitInSync(); err != nil {
			return err
		}
	}
	electPreferred(r.client)
	return nil
}

// deployService rebalances the group four times.
func (r *routine) deployService() error {
	for i, stop := range r.stopInstance {
		stop()
		wait(r.ctx, 20*time.Second)
		r.startInstance(i)
		wait(r.ctx, 20*time.Second)
	}
	return nil
}

// moveReplicas removes a replica, and copies it back.
func (r *routine) moveReplicas() error {
	for _, replicas := range [][]int32{{2, 3}, {1, 2, 3}} {
		request := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 2000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: clicksTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}}
		response, err := askController[*kmsg.AlterPartitionAssignmentsResponse](r.site, request)
		if err == nil {
			err = wire.Code(response.Topics[0].Partitions[0].ErrorCode).Err()
		}
		if err != nil {
			return fmt.Errorf("move to %v: %w", replicas, err)
		}
		wait(r.ctx, 15*time.Second)
	}
	return r.awaitInSync()
}

// backfill writes hours of records at once, with the timestamps that they had.
func (r *routine) backfill() error {
	var times []time.Time
	for age := 6 * time.Hour; age > 0; age -= 10 * time.Second {
		times = append(times, time.Now().Add(-age))
	}
	return r.await(func() error { return writeAt(r.client, wire.TopicPartition{Topic: clicksTopic}, times...) })
}

// clicksReader is a member of a consumer group that keeps up with all partitions.
type clicksReader struct {
	group, member string
	generation    int32
	commits       int
}

// poll joins if it must, and commits the ends of the partitions.
func (m *clicksReader) poll(c *client) {
	heartbeat := &kmsg.HeartbeatRequest{Version: 4, Group: m.group, Generation: m.generation, MemberID: m.member}
	_, code := coordinate(c, groupCoordinator, m.group, heartbeat, func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode })
	if code == wire.UnknownMemberID {
		m.member = ""
	}
	if code != wire.None && m.join(c) != wire.None {
		return
	}

	offsets := kmsg.OffsetCommitRequestTopic{Topic: clicksTopic}
	for p := range int32(clicksPartitions) {
		tp := wire.TopicPartition{Topic: clicksTopic, Partition: p}
		end := c.listOffset(c.leader(tp), -1, tp, -1)
		if end < 0 {
			delete(c.leaders, tp)
			return
		}
		offsets.Partitions = append(offsets.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: end, LeaderEpoch: -1})
	}

	commit := &kmsg.OffsetCommitRequest{Version: 8, Group: m.group, Generation: m.generation, MemberID: m.member,
		Topics: []kmsg.OffsetCommitRequestTopic{offsets}}
	_, code = coordinate(c, groupCoordinator, m.group, commit, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if code == wire.None {
		m.commits++
	}
}

func (m *clicksReader) join(c *client) wire.Code {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{clicksTopic}}
	join := &kmsg.JoinGroupRequest{Version: 3, Group: m.group, MemberID: m.member, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 3500,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}}
	joined, code := coordinate(c, groupCoordinator, m.group, join, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if code != wire.None {
		return code
	}

	m.member, m.generation = joined.MemberID, joined.Generation
	sync := &kmsg.SyncGroupRequest{Version: 3, Group: m.group, Generation: m.generation, MemberID: m.member}
	_, code = coordinate(c, groupCoordinator, m.group, sync, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	return code
}

func (m *clicksReader) leave(c *client) {
	leave := &kmsg.LeaveGroupRequest{Version: 2, Group: m.group, MemberID: m.member}
	coordinate(c, groupCoordinator, m.group, leave, func(r *kmsg.LeaveGroupResponse) int16 { return r.ErrorCode })
}
