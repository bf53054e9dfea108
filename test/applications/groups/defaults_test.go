//go:build interop

package groups

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// readFromTheEnd returns once a member whose reset policy is latest has read so many records.
func readFromTheEnd(u fixture.User, group, topic string, want int, options ...kgo.Opt) {
	u.T().Helper()
	member := u.Client(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))...)
	defer member.Close()

	ctx := u.Context()
	for read := 0; read < want; {
		fetches := member.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			u.T().Fatalf("group %s has read %d records, want %d: %v", group, read, want, err)
		}
		read += fetches.NumRecords()
	}
}

func TestAGroupThatStartsAtTheEndReadsAnAddedPartitionFromItsStart(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "offsets.topic.num.partitions=1")
	c.CreateTopic("orders", 1)
	for _, group := range []string{"classic", "consumer"} {
		c.Commit(group, "orders", 0, 0)
	}

	fixture.Lacks(t, c.Run("topics alter orders --partitions 2 --dry-run"), "may skip")
	fixture.Lacks(t, c.Run("topics alter orders --partitions 2"), "may skip")
	c.Await("get-offsets --topic orders", "orders:1:0")
	c.Send(c.Client(), "orders", 1, "k=1", "k=2", "k=3")
	c.Commit("classic", "orders", 0, 0) // as a member does that has not noticed the growth
	c.Succeeds("groups describe classic", "classic orders 1 0 3 3")

	readFromTheEnd(c.User, "classic", "orders", 3)
	readFromTheEnd(c.User, "consumer", "orders", 3, kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer()))
}

func TestNeitherADeletedOffsetNorAPartitionThatDoesNotExistIsAtZero(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "offsets.topic.num.partitions=1")
	c.CreateTopic("orders", 1)
	c.Produce("orders", "k=1")
	c.Commit("audit", "orders", 0, 1)
	c.Run("topics alter orders --partitions 3")
	c.Await("groups describe audit", "audit orders 1 0", "audit orders 2 0")

	c.Run("consumer-groups --delete-offsets --group audit --topic orders:2")
	c.Commit("audit", "orders", 0, 1)
	c.Roll("")

	const want = "1 0 -1 -1"
	for client, command := range map[string]*exec.Cmd{
		"librdkafka": librdkafka(c.User, "committed", "audit", "orders"),
		"Java":       real.Java(t, "4.1.0", "testdata/Committed.java", c.Bootstrap, "audit", "orders"),
	} {
		if got := strings.TrimSpace(real.Run(t, patience, command)); got != want {
			t.Errorf("%s: offsets of partitions 0, 1, 2 and 123 = %s, want %s", client, got, want)
		}
	}
}

// commitLongAgo uses version 1 of OffsetCommit, which has the time of the commit.
func commitLongAgo(u fixture.User, group, topic string, offset int64, age time.Duration) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 1)
	client := u.Client(kgo.MaxVersions(versions))
	request := &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, Timestamp: time.Now().Add(-age).UnixMilli()}},
	}}}
	real.Until(u.T(), patience, "a commit of "+group, func() bool {
		response, err := request.RequestWith(u.Context(), client)
		return err == nil && response.Topics[0].Partitions[0].ErrorCode == 0
	})
}

// Each node leads a topic, so that the coordinator finds some log starts on others.
func TestAStoppedGroupKeepsItsOffsetsWhileTheirRecordsExist(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	c := fixture.Start(t, 3, fixture.With(real.PatientPeers, "offsets.topic.num.partitions=1", "offsets.retention.check.interval.ms=100"))
	topics := []string{"on-1", "on-2", "on-3"}
	for i, topic := range topics {
		c.CreateTopicOn(topic, []int32{int32(i + 1)})
		c.Produce(topic, "k=1", "k=2", "k=3")
		commitLongAgo(c.User, "monthly", topic, 2, month)
		commitLongAgo(c.User, "passed", topic, 1, month)
		c.DeleteRecords(topic, 0, 2)
	}
	c.Commit("daily", "on-1", 0, 2)

	c.AwaitGone("groups list", "passed")
	var metrics string
	for _, n := range c.Nodes {
		metrics += n.Page("/metrics")
	}
	fixture.Contains(t, metrics, `barnabas_consumer_group_lag{group="daily"`)
	fixture.Lacks(t, metrics, `group="monthly"`)
	for _, topic := range topics {
		if got := c.Committed("monthly", topic, 0); got != 2 {
			t.Errorf("offset of %s = %d, want 2", topic, got)
		}
	}
	readFromTheEnd(c.User, "monthly", "on-1", 1)
}

func TestOnlyTheGroupsThatWereActiveLastKeepTheirOffsets(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "offsets.retention.keep.max=2", "offsets.topic.num.partitions=3", "offsets.retention.check.interval.ms=100")
	c.Produce("orders", "k=1")
	for weeks := 2; weeks <= 4; weeks++ {
		commitLongAgo(c.User, fmt.Sprint("weeks-", weeks), "orders", 0, time.Duration(weeks)*7*24*time.Hour)
	}
	fixture.Contains(t, c.AwaitGone("groups list", "weeks-4"), "weeks-2", "weeks-3")
}
