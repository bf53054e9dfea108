package scenarios

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// awaitVerdicts waits until clients --unused-topics has exactly these verdicts, such as "orders unused".
func awaitVerdicts(u fixture.User, duration string, want ...string) {
	u.T().Helper()
	u.Eventually(func() error {
		output := u.Output("clients -o json --unused-topics " + duration)
		var result struct{ Unused, Unknown []struct{ Topic string } }
		if err := json.Unmarshal([]byte(output), &result); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}

		var got []string
		for _, t := range result.Unused {
			got = append(got, t.Topic+" unused")
		}
		for _, t := range result.Unknown {
			got = append(got, t.Topic+" unknown")
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("verdicts = %q, want %q: %s", got, want, output)
		}
		return nil
	})
}

func TestATopicsClientsAreListedOnlyForThoseWhoMayDescribeIt(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	const password = "correct-horse-battery"
	file := filepath.Join(t.TempDir(), "password")
	fixture.Check(t, os.WriteFile(file, []byte(password), 0o600))
	c.CreateTopic("orders", 1)
	c.CreateTopic("salaries", 1)
	c.Run("users create billing --consume orders --group billing --password-file " + file)
	billing := c.Login("billing", password)

	c.Send(c.Client(kgo.ClientID("shop")), "orders", 0, "a")
	c.Send(c.Client(kgo.ClientID("payroll")), "salaries", 0, "b")
	reader := billing.Client(kgo.ClientID("reader"), kgo.ConsumeTopics("orders"))
	if err := reader.ProduceSync(c.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err == nil {
		t.Fatal("a write without the right to it succeeded")
	}
	c.Await("clients --topic orders", "writes", "shop", "reads", "reader", "have watched this topic for")

	for filter, want := range map[string]struct{ listed, absent string }{
		"--principal billing":         {"reader", "writes"}, // its write was denied
		"--client-id sho":             {"shop", "reader"},
		"--address 192.0.2.1":         {"No client matches", "shop"},
		"--failing":                   {"reader", "shop"},
		"--limit 1":                   {"shop", "reader"},
		"--sort denials --limit 1":    {"reader", "shop"},
		"--client-id shop -o json":    {`"role":"writes"`, "reader"},
		"--include-brokers --limit 0": {"reader", "payroll"},
	} {
		fixture.Lacks(t, c.Succeeds("clients --topic orders "+filter, want.listed), want.absent)
	}
	c.Fails("clients --topic absent", "Topic 'absent' does not exist")
	c.Fails("clients --unused-topics 7", "takes a duration")
	c.Fails("clients --unused-topics 7d --principal billing", "does not go together")

	billing.Fails("clients --topic orders", "needs Describe and DescribeConfigs")
	billing.Fails("clients --unused-topics 1s", "needs Describe and DescribeConfigs")
	c.Run("acls --add --allow-principal User:billing --cluster --operation Describe --operation DescribeConfigs")
	billing.Await("clients --topic orders", "shop")
	c.Run("acls --add --allow-principal User:billing --topic payslips --operation Describe")
	c.CreateTopic("payslips", 1)
	billing.Await("why --topic payslips", "Could not check whether the topic validates schemas", "DescribeConfigs")
	fixture.Lacks(t, c.Succeeds("why --topic payslips"), "Could not check")
	c.Run("topics delete payslips")
	for _, topic := range []string{"salaries", "absent"} {
		fixture.Lacks(t, billing.Fails("clients --topic "+topic, "needs Describe on it"), "payroll")
	}

	reader.Close()
	awaitVerdicts(c.User, "1s", "orders unused", "salaries unused")
	awaitVerdicts(billing, "1s", "orders unused")

	// A script's reads are a use, so the time of the last one is known.
	c.Run("consume salaries")
	c.Succeeds("clients --topic salaries", "reads", "barnabas-consume")
	awaitVerdicts(c.User, "1s", "orders unused", "salaries unused")
	row := regexp.MustCompile(`salaries +unused .*`).FindString(c.Run("clients --unused-topics 1s"))
	if got := strings.Count(row, " ago"); got != 2 {
		t.Errorf("the row %q has %d times of use, want those of the write and the read", row, got)
	}

	// So is a run that finds no record.
	c.Run("consume orders --since 2100-01-01")
	c.Succeeds("clients --topic orders", "barnabas-consume")

	// Any topic may be the one that a hidden group subscribes to.
	c.Client(kgo.ConsumerGroup("accounting"), kgo.ConsumeTopics("salaries"))
	fixture.Lacks(t, billing.Await("clients --unused-topics 1s", "Unknown for orders", "may not describe it"), "salaries")
}

func TestSubscribedAndMirroredTopicsAreInUse(t *testing.T) {
	t.Parallel()
	properties := []string{
		"group.initial.rebalance.delay.ms=0",
		"group.streams.session.timeout.ms=600000", "group.streams.max.session.timeout.ms=600000", // its member sends one heartbeat
	}
	c, source := fixture.Start(t, 1, fixture.With(properties...)), fixture.Start(t, 1)
	c.CreateTopic("dlq.letters", 1, "errors.deadletterqueue.group.enable=true")
	c.CreateTopic("settings", 1, "cleanup.policy=compact")
	source.CreateTopic("copied", 1)
	source.Produce("copied", "a")
	c.Run("mirror create --name primary --topics copied --source " + source.Bootstrap)

	// The members pause their topics, and so send no fetch.
	var members []*kgo.Client
	for topic, options := range map[string][]kgo.Opt{
		"classic":  {kgo.ConsumerGroup("classic")},
		"consumer": {kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer()},
		"share":    {kgo.ShareGroup("share")},
	} {
		c.CreateTopic(topic, 1)
		member := c.Client(append(options, kgo.ConsumeTopics(topic))...)
		member.PauseFetchTopics(topic)
		members = append(members, member)
	}

	// A running application needs its changelogs and repartition topics, even if it has no records for them.
	for _, topic := range []string{"streams", "streams-changelog", "streams-repartition"} {
		c.CreateTopic(topic, 1)
	}
	join := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	join.Group, join.MemberID, join.ProcessID, join.RebalanceTimeoutMillis = "streams", "member", new("process"), 60_000
	join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"streams"}, RepartitionSinkTopics: []string{"streams-repartition"}},
			{
				SubtopologyID:           "1",
				RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "streams-repartition"}},
				StateChangelogTopics:    []kmsg.TopicInfo{{Topic: "streams-changelog"}},
			},
		},
	}
	coordinator := c.Client().Broker(1)
	c.Eventually(func() error {
		response, err := join.RequestWith(c.Context(), coordinator)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.ErrorCode)
	})

	// The link's reads are listed at the source, and are no use.
	source.Await("clients --topic copied", "barnabas-mirror-primary", "do not count as a use")
	awaitVerdicts(source.User, "1s", "copied unused")

	c.Await("clients --topic copied", "is filling this topic")
	awaitVerdicts(c.User, "1s", "dlq.letters unused", "settings unused")
	awaitVerdicts(c.User, "7d", "dlq.letters unknown", "settings unknown")
	c.Succeeds("clients --unused-topics 7d", "dead-letter", "compacted", "Unknown for dlq.letters, settings: within that time",
		"The cluster has been watched for", "An application that is stopped")

	for _, member := range members {
		member.Close()
	}
	awaitVerdicts(c.User, "1s", "classic unused", "consumer unused", "dlq.letters unused", "settings unused", "share unused")

	// Until the promotion, the topic's clients were at the source.
	began := time.Now()
	c.Run("mirror promote --name primary")
	c.AwaitGone("clients --topic copied", "is filling this topic")
	var copied struct {
		WatchedMs int64 `json:"watched_ms"`
	}
	fixture.Check(t, json.Unmarshal([]byte(c.Run("clients --topic copied -o json")), &copied))
	if most := time.Since(began).Milliseconds(); copied.WatchedMs > most {
		t.Errorf("a promoted topic has been watched for %d ms, want at most %d", copied.WatchedMs, most)
	}

	// The broker appends a dead letter without a request.
	c.Run("configs --alter --group share --add-config errors.deadletterqueue.topic.name=dlq.letters,share.auto.offset.reset=earliest")
	c.Produce("share", "job")
	worker := c.Client(kgo.ShareGroup("share"), kgo.ConsumeTopics("share"), kgo.ClientID("worker"))
	for _, job := range worker.PollFetches(c.Context()).Records() {
		job.Ack(kgo.AckReject)
	}
	fixture.Check(t, worker.FlushAcks(c.Context()))
	c.Succeeds("clients --topic share", "reads", "worker")
	c.AwaitGone("clients --topic dlq.letters -o json", `"written_ms":-1`)
}
