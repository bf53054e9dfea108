//go:build interop

package problems

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// produceInSeconds sends a record whose timestamp is in seconds, from a client of that name.
func produceInSeconds(u fixture.User, clientID, topic string) {
	client := u.Client(kgo.ClientID(clientID))
	defer client.Close()
	u.SendRecords(client, &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("v"), Timestamp: time.UnixMilli(time.Now().Unix())})
}

// produceInOldFormat sends a message of format 0, which has no timestamp, or of format 1 with one in seconds.
func produceInOldFormat(t *testing.T, n *fixture.Node, topic string, magic int8) {
	set, err := record.BuildMessageSet(magic, record.None, record.Message{Timestamp: time.Now().Unix(), Value: []byte("v")})
	fixture.Check(t, err)
	real.Until(t, patience, "a leader of "+topic, func() bool {
		response := raw.Ask[*kmsg.ProduceResponse](t, n.Addr, raw.ProduceRequest(2, -1, topic, 0, set))
		return response.Topics[0].Partitions[0].ErrorCode == 0
	})
}

// byTimestamps makes retention delete what the warnings of this file are about.
const byTimestamps = "log.retention.by.arrival.enable=false"

// topicsWith returns the resource of each finding with a code.
func (s status) topicsWith(code string) (topics []string) {
	for _, f := range s.Findings {
		if f.Code == code {
			topics = append(topics, f.Resource.Name)
		}
	}
	return topics
}

func awaitEmptied(u fixture.User, topic string) {
	real.Until(u.T(), patience, "retention to empty "+topic, func() bool {
		start, end, err := u.Bounds(topic, 0)
		return err == nil && start == end
	})
}

func TestEachProblemOfCleanupSettingsShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	o := observe(t, 1, fixture.With(roomyDisk, "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100",
		"offsets.topic.num.partitions=2", byTimestamps))
	o.run([]problemCase{{
		codes: []string{"expired-on-arrival"}, state: "healthy",
		cause: func(o observer) {
			o.CreateTopic("table", 1, "cleanup.policy=compact")
			o.CreateTopic("stamped", 1, "message.timestamp.type=LogAppendTime")
			o.CreateTopic("rejecting", 1, "max.message.bytes=10")
			for _, topic := range []string{"format-0", "format-1", "history", "readings"} {
				o.CreateTopic(topic, 1)
			}

			for _, topic := range []string{"table", "stamped", "history", "readings"} {
				produceInSeconds(o.User, "sensor", topic)
			}
			produceInOldFormat(t, o.Node(1), "format-0", 0)
			produceInOldFormat(t, o.Node(1), "format-1", 1)
			rejected := &kgo.Record{Topic: "rejecting", Timestamp: time.UnixMilli(1)}
			if err := o.Client().ProduceSync(o.Context(), rejected).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
				t.Errorf("record above max.message.bytes: error = %v, want MessageTooLarge", err)
			}
		},
		check: func(o observer, s status) {
			fixture.Equal(t, s.topicsWith("expired-on-arrival"), "format-1", "history", "readings")
			fixture.Contains(t, o.Run("status"), `client "sensor" at 127.0.0.1 wrote records to readings`, "in seconds")
			awaitEmptied(o.User, "history")
			awaitEmptied(o.User, "readings")

			// Each topic gets one of the two remedies, as why prints it.
			for topic, setting := range map[string]string{"history": "retention.ms=-1", "readings": "message.timestamp.type=LogAppendTime"} {
				why := o.Run("why " + topic)
				fixture.Contains(t, why, `"sensor"`)
				line := regexp.MustCompile(`barnabas configs alter --topic \S+ --add-config ` + setting + ` --bootstrap-server \S+`).FindString(why)
				if line == "" {
					t.Fatalf("why prints no command with %s:\n%s", setting, why)
				}
				real.Run(t, patience, o.shell(line))
				o.Await("configs describe --topic "+topic, setting)
				produceInSeconds(o.User, "later", topic)
			}

			// The check that follows the first of these deletions began after those records were written.
			for range 2 {
				produceInOldFormat(t, o.Node(1), "format-1", 1)
				awaitEmptied(o.User, "format-1")
			}
			fixture.Equal(t, o.Read("history", 0), "1:k=v")
			fixture.Equal(t, o.Read("readings", 0), "1:k=v")
			fixture.Lacks(t, o.Run("status"), `"later"`)
			fixture.Equal(t, statusOf(t, o.User).topicsWith("expired-on-arrival"), "format-1", "readings")
		},
		cure: func(o observer) { o.Run("topics delete --topic format-1|history|readings") },
	}, {
		codes: []string{"internal-topic-cleanup"}, state: "healthy",
		cause: func(o observer) {
			o.Commit("billing", "table", 0, 1)
			fixture.Equal(t, statusOf(t, o.User).topicsWith("internal-topic-cleanup"))

			wholeSet := []kadm.AlterConfig{{Name: "segment.bytes", Value: new("10485760")}}
			altered, err := o.Admin().AlterTopicConfigsState(o.Context(), wholeSet, "__consumer_offsets")
			fixture.Check(t, err)
			fixture.Check(t, altered[0].Err)
			o.CreateTopic("__transaction_state", 1, "cleanup.policy=compact,delete")
			o.CreateTopic("__share_group_state", 1, "cleanup.policy=compact", "retention.bytes=1000000")
			o.CreateTopic("_schemas", 1)
			real.Until(t, patience, "a warning for each topic", func() bool {
				return len(statusOf(t, o.User).topicsWith("internal-topic-cleanup")) == 4
			})
		},
		check: func(o observer, _ status) {
			fixture.Contains(t, o.Run("why __consumer_offsets"), "can delete committed offsets", "cleanup.policy=compact")
		},
	}})
}

//tier:release runs a cluster to check a report
func TestWhyExplainsRecordsWithoutTimestampsThatExpireWithAnOlderOne(t *testing.T) {
	t.Parallel()
	const cause, cure = "records without timestamps", "configs alter --topic mixed --add-config message.timestamp.type=LogAppendTime"
	c := fixture.Single(t, roomyDisk, "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", byTimestamps)
	for _, topic := range []string{"alone", "fresh", "mixed"} {
		c.CreateTopic(topic, 1, "retention.ms=36000000")
	}
	c.SendRecords(c.Client(), &kgo.Record{Topic: "fresh"}, &kgo.Record{Topic: "mixed", Timestamp: time.Now().Add(-2 * time.Hour)})
	for _, topic := range []string{"alone", "fresh", "mixed"} {
		produceInOldFormat(t, c.Node(1), topic, 0)
	}

	c.Await("why mixed", cause, cure)
	fixture.Lacks(t, c.Run("why alone")+c.Run("why fresh"), cause)

	// As in Kafka, the new record goes with the old one. The explanation outlasts both.
	c.Run("configs alter --topic mixed --add-config retention.ms=3600000")
	awaitEmptied(c.User, "mixed")
	fixture.Contains(t, c.Run("why mixed"), cause)

	c.Run(cure)
	c.AwaitGone("why mixed", cause)
}

//tier:release runs a cluster to check a report
func TestReplicationALinkAndARestoreOfOldRecordsRaiseNoWarning(t *testing.T) {
	t.Parallel()
	const (
		code        = "expired-on-arrival"
		noRetention = "log.initial.task.delay.ms=3600000"
	)
	store := []string{"backup.encryption.secret=0123456789abcdef", "backup.storage.root=" + t.TempDir()}
	primary := fixture.StartOn(t, fixture.Standalone, 2, fixture.With(store...),
		fixture.With(roomyDisk, noRetention, real.PatientPeers))
	standby := fixture.Start(t, 1, fixture.With(roomyDisk, noRetention))

	primary.CreateTopicOn("readings", []int32{1, 2}, "retention.ms=86400000")
	primary.AwaitISR("readings", 1, 2)
	produceInSeconds(primary.User, "sensor", "readings")
	fixture.Equal(t, statusOf(t, primary.User).topicsWith(code), "readings")

	standby.Run("mirror create --name east --topics readings --source " + primary.Bootstrap)
	fixture.Equal(t, standby.Read("readings", 0), "0:k=v")
	fixture.Lacks(t, standby.Output("status --output json"), code, "internal-topic-cleanup")

	primary.Run("backup now")
	primary.Run("restore --topic readings --as restored")
	fixture.Equal(t, primary.Read("restored", 0), "0:k=v")
	fixture.Equal(t, statusOf(t, primary.User).topicsWith(code), "readings")

	// The warning outlasts a change of leader, but not the restart of the only broker that has noted the batch.
	primary.Reassign("readings", 2, 1)
	primary.Await("leader-election --election-type preferred --topic readings --partition 0")
	primary.AwaitISR("readings", 2, 2)
	fixture.Equal(t, statusOf(t, primary.User).topicsWith(code), "readings")

	// A broker that has lost its replica still follows the topic's retention.
	primary.Reassign("readings", 2)
	primary.AwaitISR("readings", 2, 1)
	primary.Run("configs alter --topic readings --add-config retention.ms=-1")
	real.Until(t, patience, "the warning to end", func() bool { return statusOf(t, primary.User).topicsWith(code) == nil })
	primary.Run("configs alter --topic readings --add-config retention.ms=86400000")
	primary.Await("status --output json", code)

	primary.Node(1).Stop()
	primary.Start(primary.Node(1))
	if text := primary.Await("status --output json", `"healthy"`); strings.Contains(text, code) {
		t.Errorf("the former follower reports the batch:\n%s", text)
	}
}
