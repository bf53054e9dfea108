//go:build interop

package safeguards

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	eightDays        = 8 * 24 * time.Hour
	offsetsTopic     = "__consumer_offsets"
	transactionTopic = "__transaction_state"
)

func backTo1970() time.Duration { return -time.Since(time.Unix(3600, 0)) }

// clockCluster is three nodes. Node 1 leads and coordinates everything, and its wall clock can be shifted.
type clockCluster struct {
	*fixture.Cluster
	clock *real.WallClock // of node 1
	live  int
}

func startClockCluster(t *testing.T) *clockCluster {
	c := &clockCluster{clock: real.NewWallClock(t, real.Binary(t)), live: 3}
	c.Cluster = fixture.New(t, 3, fixture.With(
		"log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "offsets.retention.check.interval.ms=100",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "auto.leader.rebalance.enable=false"))
	c.Node(1).Binary = c.clock.Binary
	c.Start(c.Nodes...)
	c.User = c.Using(quickRetries...)

	for _, topic := range []string{"stamped", "payments", "others"} {
		c.CreateTopicOn(topic, []int32{1, 2, 3}, "message.timestamp.type=LogAppendTime")
	}
	c.CreateTopicOn("canary", []int32{1, 2, 3}, "retention.ms=1")
	c.Commit("first", "stamped", 0, 0)
	_, _, err := c.Client(kgo.TransactionalID("first")).ProducerID(c.Context())
	fixture.Check(t, err)
	return c
}

// lead makes the first of the replicas the leader of a topic's only partition.
func (c *clockCluster) lead(topic string, replicas ...int32) {
	admin := c.SharedAdmin()
	c.Eventually(func() error {
		details, err := admin.ListTopicsWithInternal(c.Context(), topic)
		p := details[topic].Partitions[0]
		if err == nil && p.Leader == replicas[0] && len(p.ISR) == c.live {
			return nil
		}
		// Either may fail while leaders change, and is then repeated.
		_, _ = admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
		_, _ = admin.ElectLeaders(c.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
		return fmt.Errorf("%s is %+v (%v), want leader %d and %d in sync", topic, p, err, replicas[0], c.live)
	})
}

func (c *clockCluster) leadAll() {
	for _, topic := range []string{"stamped", "payments", "others", "canary", offsetsTopic, transactionTopic} {
		c.lead(topic, 1, 2, 3)
	}
}

func (c *clockCluster) boot(t *testing.T, shift time.Duration) {
	c.Node(1).Kill()
	c.clock.Set(t, shift)
	c.Node(1).Restart(t)
	c.leadAll()
}

func (c *clockCluster) step(t *testing.T, shift time.Duration) {
	c.clock.Step(t, c.Node(1).Process, shift)
}

//problem:causes clock-behind needs a clock for each broker
func TestOneWrongClockLosesNothingAndBlocksNothing(t *testing.T) {
	t.Parallel()
	c := startClockCluster(t)
	c.leadAll()
	fixture.Lacks(t, c.Output("status --output json"), "clock-")

	// Nodes outlive a subtest only if the parent has started them.
	run := func(name string, check func(*testing.T, *clockCluster)) {
		t.Run(name, func(t *testing.T) { check(t, c) })
	}
	c.step(t, -30*24*time.Hour)
	run("a step back is reported", checkOnlyNode1IsReported)
	run("records after a step back", checkRecordsAndOffsetsSurvive)
	run("a jump aborts no transaction", checkAJumpAbortsNoTransaction)

	c.boot(t, backTo1970())
	run("records after a boot in 1970", checkRecordsAndOffsetsSurvive)
	c.boot(t, eightDays)
	run("timeout after a boot ahead", func(t *testing.T, c *clockCluster) {
		checkTransactionTimesOut(t, c, func() { c.step(t, 0) })
	})

	c.Node(3).Kill()
	c.live = 2
	c.User = c.Via(c.Node(1), c.Node(2))
	c.boot(t, backTo1970())
	run("a boot in 1970 is reported with a node down", checkOnlyNode1IsReported)
	run("records after a boot in 1970 with a node down", checkRecordsAndOffsetsSurvive)

	// Two valid clocks have no majority, so these transactions have a start in the future.
	run("a jump aborts no transaction with a node down", checkAJumpAbortsNoTransaction)
	c.step(t, eightDays)
	run("timeout with a node down", func(t *testing.T, c *clockCluster) {
		checkTransactionTimesOut(t, c, func() { c.step(t, 0) })
	})
	c.step(t, eightDays)
	run("timeout under the next coordinator", func(t *testing.T, c *clockCluster) {
		checkTransactionTimesOut(t, c, func() { c.lead(transactionTopic, 2, 1, 3) })
	})
}

// checkRecordsAndOffsetsSurvive begins with node 1's clock behind, and corrects it.
func checkRecordsAndOffsetsSurvive(t *testing.T, c *clockCluster) {
	u := c.In(t)
	began := time.Now()
	var records []*kgo.Record
	for range 100 {
		records = append(records, &kgo.Record{Topic: "stamped", Value: []byte("v")})
	}
	u.SendRecords(u.Client(), records...)
	first, last := records[0].Offset, records[99].Offset
	u.Commit(t.Name(), "stamped", 0, last)

	c.step(t, 0)
	awaitCleanup(u)
	var start int64
	u.Eventually(func() (err error) {
		start, _, err = u.Bounds("stamped", 0)
		return err
	})
	if got := u.Committed(t.Name(), "stamped", 0); got != last {
		t.Errorf("committed offset = %d, want %d", got, last)
	}
	if start > first {
		t.Fatalf("log start offset = %d, want at most %d", start, first)
	}

	from := map[string]map[int32]kgo.Offset{"stamped": {0: kgo.NewOffset().At(first)}}
	fetched := u.Client(kgo.ConsumePartitions(from)).PollRecords(u.Context(), 1)
	fixture.Check(t, fetched.Err())
	if got := fetched.Records()[0].Timestamp; got.Before(began.Add(-time.Minute)) || got.After(time.Now()) {
		t.Errorf("append time = %v, want about %v", got, began)
	}
	u.AwaitGone("status --output json", "clock-behind")
}

func checkOnlyNode1IsReported(t *testing.T, c *clockCluster) {
	status := c.In(t).Await("status --output json", "clock-behind", "clock of broker 1")
	fixture.Lacks(t, status, "clock-ahead", "clock of broker 2", "clock of broker 3")
}

// awaitCleanup returns once whole checks of retention and of the offsets' expiry have run.
func awaitCleanup(u fixture.User) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 4) // the last with a retention time
	client := u.Client(kgo.MaxVersions(versions))
	commit := &kmsg.OffsetCommitRequest{Group: "canary", Generation: -1, RetentionTimeMillis: 1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "canary", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
	}}

	for range 2 {
		u.Send(client, "canary", 0, "k=v")
		response, err := commit.RequestWith(u.Context(), client)
		fixture.Check(u.T(), err)
		if code := response.Topics[0].Partitions[0].ErrorCode; code != 0 {
			u.T().Fatalf("the commit's error code = %d, want 0", code)
		}
		u.Eventually(func() error {
			start, end, err := u.Bounds("canary", 0)
			if offset := u.Committed("canary", "canary", 0); err != nil || start != end || offset != -1 {
				return fmt.Errorf("records %d to %d and offset %d remain (%v), want none", start, end, offset, err)
			}
			return nil
		})
	}
}

func beginTransaction(u fixture.User, topic string, timeout time.Duration) *kgo.Client {
	client := u.Client(kgo.TransactionalID(u.T().Name()+topic), kgo.TransactionTimeout(timeout))
	fixture.Check(u.T(), client.BeginTransaction())
	u.Send(client, topic, 0, "k=v")
	return client
}

// checkTransactionTimesOut abandons a transaction, and then makes a change.
func checkTransactionTimesOut(t *testing.T, c *clockCluster, change func()) {
	u := c.In(t)
	beginTransaction(u, "payments", 5*time.Second)
	change()
	fixture.Equal(t, u.Read("payments", 0)) // which waits for the transaction's end
}

func checkAJumpAbortsNoTransaction(t *testing.T, c *clockCluster) {
	u := c.In(t)
	open := beginTransaction(u, "others", 10*time.Minute)
	c.step(t, eightDays)
	defer c.step(t, 0)

	// The end of this one shows that the coordinator has looked at its timers.
	checkTransactionTimesOut(t, c, func() {})
	if err := open.EndTransaction(u.Context(), kgo.TryCommit); err != nil {
		t.Errorf("commit after the jump: %v, want success", err)
	}
}

// Broker 1 has the right time throughout, which begins eight days after the test's own.
func TestARightClockOutlastsAWrongMajorityAndOutdatedReadings(t *testing.T) {
	t.Parallel()
	clock := real.NewWallClock(t, real.Binary(t))
	shiftable := func(_ testing.TB, n *fixture.Node) { n.Binary = clock.Binary }
	c := fixture.StartOn(t, fixture.Embedded, 1, shiftable, fixture.With(real.PatientPeers,
		"log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "offsets.retention.check.interval.ms=100",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1"))
	c.CreateTopic("stamped", 1, "message.timestamp.type=LogAppendTime")
	c.CreateTopic("checked", 1, "message.timestamp.after.max.ms=3600000", "message.timestamp.before.max.ms=3600000")
	c.CreateTopic("canary", 1, "retention.ms=1")
	c.Commit("first", "stamped", 0, 0)
	others := []*fixture.Node{c.Add(2, shiftable), c.Add(3, shiftable)}
	c.AwaitLiveBrokers(3)
	u := c.Via(c.Node(1))

	// Only a majority makes a clock behind, so this shows that broker 1 has both readings.
	clock.Step(t, c.Node(1).Process, -eightDays)
	u.Await("status", "clock of broker 1 is an hour or more behind")

	clock.Step(t, c.Node(1).Process, eightDays)
	u.Produce("stamped", "k=v")
	u.Commit("billing", "stamped", 0, 1)
	checkAcceptedTimestamps(u, 0, eightDays)

	for _, n := range others {
		clock.Step(t, n.Process, eightDays)
	}
	awaitCleanup(u)
	if start, end, err := u.Bounds("stamped", 0); start != 0 || end != 1 || err != nil {
		t.Errorf("after the correction, the log is %d to %d (%v), want 0 to 1", start, end, err)
	}
	if got := u.Committed("billing", "stamped", 0); got != 1 {
		t.Errorf("after the correction, committed offset = %d, want 1", got)
	}

	// The machine sleeps for eight hours after two brokers have stopped.
	for _, n := range others {
		n.Stop()
	}
	u.AwaitLiveBrokers(1)
	const awake = eightDays + 8*time.Hour
	clock.Step(t, c.Node(1).Process, awake)
	checkAcceptedTimestamps(u, eightDays, awake)

	earliest := time.Now().Add(awake - time.Second)
	u.Produce("stamped", "k=v")
	from := map[string]map[int32]kgo.Offset{"stamped": {0: kgo.NewOffset().At(1)}}
	fetched := u.Client(kgo.ConsumePartitions(from)).PollRecords(u.Context(), 1)
	fixture.Check(t, fetched.Err())
	if got := fetched.Records()[0].Timestamp; got.Before(earliest) {
		t.Errorf("after the sleep, append time = %v, want at least %v", got, earliest)
	}
	fixture.Lacks(t, u.Output("status --output json"), "clock-")
}

// checkAcceptedTimestamps expects a topic to accept the times of two clocks, which have these
// shifts, and not the time midway between them.
func checkAcceptedTimestamps(u fixture.User, cluster, own time.Duration) {
	for shift, want := range map[time.Duration]error{cluster: nil, own: nil, (cluster + own) / 2: kerr.InvalidTimestamp} {
		record := &kgo.Record{Topic: "checked", Timestamp: time.Now().Add(shift)}
		if err := u.Client().ProduceSync(u.Context(), record).FirstErr(); !errors.Is(err, want) {
			u.T().Errorf("a timestamp shifted by %v: %v, want %v", shift, err, want)
		}
	}
}

func TestAControllerThatIsAheadKeepsValidTokens(t *testing.T) {
	t.Parallel()
	clock := real.NewWallClock(t, real.Binary(t))
	c := fixture.StartOn(t, fixture.Embedded, 1, func(_ testing.TB, n *fixture.Node) { n.Binary = clock.Binary },
		fixture.With(real.PatientPeers, "delegation.token.secret.key=secret", "delegation.token.expiry.check.interval.ms=20"))
	c.Add(2) // broker 1 stays the controller
	zk := c.Session()
	create := func(id string, lifetime time.Duration) {
		end := time.Now().Add(lifetime).UnixMilli()
		token := znode.DelegationToken{Version: 1, ID: id, Owner: "User:a", Requester: "User:a", ExpiryTimestamp: end, MaxTimestamp: end}
		_, err := zk.Multi(c.Context(),
			zookeeper.CreateOp(znode.DelegationTokenPath(id), token.Encode(), zookeeper.Persistent),
			zookeeper.CreateOp(znode.DelegationTokenChanges+"/"+znode.DelegationTokenChangePrefix, []byte(id), zookeeper.PersistentSequential))
		fixture.Check(t, err)
	}
	exists := func(id string) bool {
		_, found, err := zk.Exists(c.Context(), znode.DelegationTokenPath(id))
		fixture.Check(t, err)
		return found
	}
	awaitPurge := func() {
		create("expired", -time.Minute)
		real.Until(t, time.Minute, "the deletion of an expired token", func() bool { return !exists("expired") })
	}

	c.AwaitLiveBrokers(2)
	create("valid", 24*time.Hour)
	awaitPurge()
	clock.Step(t, c.Node(1).Process, 30*24*time.Hour)
	untilLogged(t, c.Node(1), "clock is ahead of most other brokers")
	c.Await("status", "clock of broker 1 is ahead")
	clock.Step(t, c.Node(1).Process, 0)
	awaitPurge()
	if !exists("valid") {
		t.Error("the valid token was deleted, want it kept")
	}
}
