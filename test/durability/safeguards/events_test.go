//go:build interop

package safeguards

import (
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

//tier:release runs a cluster to check a report
func TestLogTellsWhyAReplicaLeftTheISR(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "replica.lag.time.max.ms=2000", "zookeeper.session.timeout.ms=40000")
	leader, follower := c.Node(1), c.Node(2)
	c.Run("configs set --broker-logger 1 root=DEBUG")
	c.CreateTopicOn("t", []int32{1, 2})
	untilLogged(t, leader, "level=DEBUG", "became leader", "partition=t-0")
	untilLogged(t, follower, "level=INFO", "became follower", "partitions=", "example.leader=1")
	producer := c.Client(kgo.DefaultProduceTopic("t"), kgo.DisableIdempotentWrite())
	c.SendRecords(producer, kgo.StringRecord("v"))

	follower.Signal(syscall.SIGSTOP)
	c.SendRecords(producer, kgo.StringRecord("v"))
	untilLogged(t, leader, "follower is lagging", "partition=t-0", "replica=2", "since_last_fetch=")
	untilLogged(t, leader, "ISR shrink", "partition=t-0", "removed=[2]", "replica.lag.time.max.ms")
	untilLogged(t, leader, "level=INFO", "follower is lagging", "partitions=", "replica=2", "example.since_last_fetch=")
	untilLogged(t, leader, "level=INFO", "ISR shrink", "partitions=", "removed=[2]", "replica.lag.time.max.ms")
	follower.Signal(syscall.SIGCONT)
	untilLogged(t, leader, "ISR expansion", "partition=t-0", "added=[2]")

	c.AwaitISR("t", 1, 2)
	follower.Stop()
	untilLogged(t, leader, "ISR shrink", "partition=t-0", "removed=[2]", "broker shutdown")
	untilLogged(t, leader, "level=INFO", "ISR shrink", "part=controller", "partitions=", "controlled shutdown")
	follower.Restart(t)
	c.AwaitISR("t", 1, 2)
	c.Reassign("t", 1)
	untilLogged(t, leader, "ISR shrink", "partition=t-0", "removed=[2]", "reassigned")

	load.CreateTopic(t, c.SharedAdmin(), "many", 300, []int32{1}, nil)
	summary := regexp.MustCompile(`level=INFO msg="became leader" part=replica partitions=(\d+) .*example.partition=many-`)
	real.Until(t, time.Minute, "the summaries count 300 partitions", func() bool {
		partitions := 0
		for _, match := range summary.FindAllStringSubmatch(leader.Output(), -1) {
			n, _ := strconv.Atoi(match[1]) // it has only digits
			partitions += n
		}
		return partitions == 300
	})
	// Each second has its own summary, and a busy machine needs several for these partitions.
	if n := strings.Count(leader.Output(), `level=INFO msg="became leader"`); n > 100 {
		t.Errorf("%d lines at INFO for 300 partitions, want at most 100", n)
	}
}

//tier:release runs a cluster to check a report
func TestLogTellsWhyASegmentWasDeletedOrKept(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, "log.retention.by.arrival.enable=false") // so that timestamps alone decide
	b, producer := c.Node(1), c.Client()
	old := time.Now().Add(-30 * 24 * time.Hour)
	fill := func(topic, config string, timestamps ...time.Time) {
		c.CreateTopicOn(topic, []int32{1}, "segment.bytes=1024", config)
		for _, ts := range timestamps {
			c.SendRecords(producer, &kgo.Record{Topic: topic, Value: make([]byte, 900), Timestamp: ts})
		}
	}
	fill("by-time", "retention.ms=3600000", old, time.Now())
	fill("by-size", "retention.bytes=500", time.Now(), time.Now())
	fill("future", "retention.ms=3600000", time.Now().AddDate(100, 0, 0), old, time.Now())
	untilLogged(t, b, "deleted segments", "partition=by-time-0", "retention.ms exceeded", "last_offset=0", "retention_ms=3600000")
	untilLogged(t, b, "deleted segments", "partition=by-size-0", "retention.bytes exceeded", "retention_bytes=500")

	untilLogged(t, b, "WARN", "timestamp in the future", "future-0/00000000000000000000.log")
	untilWhy(c, "future", "future-0/00000000000000000000.log")
	untilWhy(c, "future", "delete-records up to offset 1.")
	offsets := kadm.Offsets{}
	offsets.AddOffset("future", 0, 1, -1)
	_, err := c.SharedAdmin().DeleteRecords(c.Context(), offsets)
	fixture.Check(t, err)
	untilLogged(t, b, "DeleteRecords raised the log start offset", "partition=future-0", "to=1", "principal=User:ANONYMOUS")
	untilLogged(t, b, "deleted segments", "partition=future-0", "below log start offset", "first_offset=0")
	untilLogged(t, b, "deleted segments", "partition=future-0", "retention.ms exceeded", "first_offset=1")
	if n := strings.Count(b.Output(), "timestamp in the future"); n != 1 {
		t.Errorf("%d warnings about one segment", n)
	}
}

// The files are as new as those of a replica that has just moved.
//
//tier:release runs a cluster to check a report
func TestWhyNamesOldRecordsThatStayBecauseTheirFilesAreNew(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.CreateTopic("orders", 1)
	old := time.Now().Add(-3 * 24 * time.Hour)
	c.SendRecords(c.Client(), &kgo.Record{Topic: "orders", Timestamp: old}, &kgo.Record{Topic: "orders", Timestamp: old})
	c.Await("why orders", "waits for nothing")

	c.Run("configs alter --topic orders --add-config retention.ms=86400000")
	c.Await("why orders", "below offset 2 are past retention.ms, but stay for another", "delete-records")

	c.DeleteRecords("orders", 0, 2)
	c.Await("why orders", "waits for nothing")
}

//tier:release runs a cluster to check a report
func TestLogTellsWhyAGroupRebalanced(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	b := c.Node(1)
	c.CreateTopicOn("t", []int32{1})
	c.CreateTopicOn("u", []int32{1})
	const id = "a \"b\"\nsecond line"
	quoted := strconv.Quote(id)

	member := c.Client(kgo.ClientID(id), kgo.ConsumerGroup(id), kgo.ConsumeTopics("t"))
	untilLogged(t, b, "group rebalance started", "group="+quoted, "client_id="+quoted, "member joined", "client_reason=")
	untilLogged(t, b, "group rebalance completed", "group="+quoted, "members=1")
	member.AddConsumeTopics("u")
	untilLogged(t, b, "group rebalance started", "changed its subscription")
	untilLogged(t, b, "group rebalance completed", "generation=2")
	member.LeaveGroup()
	untilLogged(t, b, "group rebalance started", "member left")

	join := func(group string, sessionMs int32) *kmsg.JoinGroupRequest {
		raw.Coordinated(t, c.Bootstrap, group)
		return &kmsg.JoinGroupRequest{Version: 2, Group: group, SessionTimeoutMillis: sessionMs, RebalanceTimeoutMillis: 300_000,
			ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}}}
	}
	raw.Ask[*kmsg.JoinGroupResponse](t, c.Bootstrap, join("silent", 100))
	untilLogged(t, b, "group member expired", "group=silent", "session timeout", "client_id=raw")
	untilLogged(t, b, "group rebalance started", "group=silent", "session timeout")

	raw.Ask[*kmsg.JoinGroupResponse](t, c.Bootstrap, join("waiting", 300_000))
	second := raw.Dial(t, c.Bootstrap)
	second.Write(join("waiting", 300_000))
	untilLogged(t, b, "group rebalance started", "group=waiting", "generation=2")
	second.Close()
	untilLogged(t, b, "client disconnected")

	producer, epoch, err := c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(100*time.Millisecond)).ProducerID(c.Context())
	fixture.Check(t, err)
	raw.Ask[*kmsg.AddOffsetsToTxnResponse](t, c.Bootstrap, &kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Group: "g"})
	untilLogged(t, b, "aborting transaction", "transactional_id="+quoted, "transaction timeout", "timeout_ms=100")
	if strings.Contains(b.Output(), "\nsecond line") {
		t.Error("a newline in an id started a log line")
	}
}
