package scenarios

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The node stops before the cluster has any topic, so every feature is used for the first time without it.
func TestTwoOfThreeNodesDoEverything(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, tinySegments, fixture.With(real.PatientPeers,
		"balance.disk.limit.percent=100", // keeps the disk of the test's machine out of the verdict
		"delegation.token.secret.key=0123456789abcdef",
		"backup.storage.root="+t.TempDir(), "backup.encryption.secret=0123456789abcdef",
		"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100", "rsm.config.storage.root="+t.TempDir()))
	c.Node(3).Stop()
	u := c.At(c.Addresses(2))
	u.AwaitLiveBrokers(2)
	// The node has no replica yet, so only the quorum misses it.
	u.Fails("status --wait=1ms", "Timed out")

	// In this order, the standby's first transaction follows its failover.
	for _, use := range []func(*testing.T, fixture.User){takeOverAsAStandby, useTheInternalTopics, useTheNewerGroups, useTiering} {
		use(t, u)
	}
	for _, row := range commandsWithoutNode3(t) {
		output, status := u.Try(row.command)
		if (status != 0) != row.fails || !strings.Contains(strings.Join(strings.Fields(output), " "), row.prints) {
			t.Errorf("%s: exit status %d, want failure %t and %q in:\n%s", row.command, status, row.fails, row.prints, output)
		}
	}
	fixture.Contains(t, u.Output("status"), c.Node(3).Addr)
	fixture.Equal(t, u.Read("restored", 0), u.Read("orders", 0)...)
	topics, err := u.Admin().ListTopicsWithInternal(u.Context())
	fixture.Check(t, err)
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			placed := len(p.Replicas) == 3 && p.Replicas[2] == 3
			if !placed && topic.Topic != "narrow" {
				t.Errorf("%s-%d has the replicas %v, want broker 3 as the last of three", p.Topic, p.Partition, p.Replicas)
			}
		}
	}

	c.Launch(c.Node(3)) // it is not ready until it votes again
	u.Await("metadata-quorum add-controller --controller-id 3", "Added")
	awaitNoWarning(t, c.User)
	fixture.Lacks(t, c.Node(3).Output(), "may have lost")
}

// commandCase is a command that works, or fails and names what it waits for.
type commandCase struct {
	command string
	prints  string
	fails   bool
}

func commandsWithoutNode3(t *testing.T) []commandCase {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		fixture.Check(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	declared := file("declared.yaml", "topics: [{name: declared, replicationFactor: 3}]")
	widened := file("widened.yaml", "topics: [{name: narrow, replicationFactor: 3}]")
	move := file("move.json", `{"version":1,"partitions":[{"topic":"narrow","partition":0,"replicas":[1,3]}]}`)
	purge := file("purge.json", `{"version":1,"partitions":[{"topic":"jobs","partition":0,"offset":1}]}`)
	return []commandCase{
		{command: "topics create --topic wide", prints: "Created"},
		{command: "topics alter --topic wide --partitions 2"},
		{command: "topics alter --topic wide --partitions 3 --replica-assignment 1:2:3,1:2:3,2:1:3"},
		{command: "topics describe --topic orders", prints: "ReplicationFactor: 3"},
		{command: "topics create --topic wider --replication-factor 4", prints: "available brokers: 3", fails: true},
		{command: "topics create --topic narrow --replication-factor 2", prints: "Created"},
		{command: "configs alter --topic wide --add-config retention.ms=86400000", prints: "Completed"},
		{command: "configs alter --broker-defaults --add-config log.cleaner.threads=2", prints: "Completed"},
		{command: "configs describe --broker 3", prints: "broker 3 is down", fails: true},
		{command: "configs alter --broker 3 --add-config log.cleaner.threads=2", prints: "broker 3 is down", fails: true},
		{command: "configs describe --broker-logger 3", prints: "broker 3 is down", fails: true},
		{command: "apply " + declared, prints: "declared"},
		{command: "apply " + widened, prints: "broker 3 is down", fails: true},
		{command: "export", prints: "orders"},
		{command: "schemas register --subject orders-value --file " + file("order.avsc", `"string"`)},
		{command: "schemas list", prints: "orders-value"},
		{command: "users create app --consume orders --group app --out " + filepath.Join(dir, "app")},
		{command: "users set-password app --out " + filepath.Join(dir, "new")},
		{command: "acls list", prints: "User:app"},
		{command: "users delete app"},
		{command: "delegation-tokens --create --max-life-time-period -1", prints: "Created delegation token"},
		{command: "delegation-tokens --describe", prints: "Total number of tokens"},
		{command: "groups --list", prints: "workers"},
		{command: "consumer-groups describe --group app", prints: "orders"},
		{command: "consumer-groups --reset-offsets --group app --all-topics --to-earliest --execute", prints: "orders"},
		{command: "share-groups --describe --group workers", prints: "jobs"},
		{command: "streams-groups --list", prints: "counter"},
		{command: "transactions list", prints: "app"},
		{command: "transactions find-hanging --broker-id 3", prints: "broker 3 is down", fails: true},
		{command: "backup now"},
		{command: "backup status"},
		{command: "restore --topic orders --as restored"},
		{command: "restore resume-retention"},
		{command: "delete-records --offset-json-file " + purge, prints: "low_watermark: 1"},
		{command: "leader-election --election-type preferred --all-topic-partitions"},
		{command: "log-dirs --describe", prints: "orders-0"},
		{command: "features describe", prints: "transaction.version"},
		{command: "cluster cluster-id", prints: "Cluster ID"},
		{command: "broker-api-versions", prints: "Produce"},
		{command: "metadata-quorum describe --status", prints: "LeaderId"},
		{command: "metadata-quorum remove-controller --controller-id 2", prints: "node 3 cannot be reached", fails: true},
		{command: "accept-loss --topic orders --partition 0 --offsets 0-1", prints: "broker 3 is down", fails: true},
		{command: "acknowledge-loss --all-topics"},
		{command: "debug-bundle --profile-seconds 0 --file " + filepath.Join(dir, "bundle.tar.gz")},
		{command: "status", prints: "broker 3 is down", fails: true},
		{command: "events", prints: "the history of broker 3 is missing"},
		{command: "why orders", prints: "replica 3 is not in sync"},
		{command: "why orders", prints: "Problems (1): broker 3 is down"},
		{command: "reassign-partitions --execute --reassignment-json-file " + move, prints: "names broker 3", fails: true},
		{command: "topics alter --topic narrow --replication-factor 3", prints: "broker 3 is down", fails: true},
		{command: "rebalance --execute", prints: "brokers [3] are down", fails: true},
		{command: "protect --execute", prints: "broker 3 is down", fails: true},
		{command: "decommission --broker 2 --execute", prints: "broker 3 is offline", fails: true},
		{command: "decommission --broker 3", prints: "Impossible moves, by reason (1)", fails: true},
		{command: "topics delete --topic narrow"},
		{command: "metadata-quorum remove-controller --controller-id 3", prints: "Removed"},
		{command: "metadata-quorum add-controller --controller-id 3", prints: "node 3 has not joined", fails: true},
	}
}

// takeOverAsAStandby leaves the topic orders.
func takeOverAsAStandby(t *testing.T, u fixture.User) {
	primary := fixture.Start(t, 1, fixture.With("mirror.cut.interval.ms=500"))
	primary.Produce("orders", "a=1")
	u.Run("mirror create --name primary --topics .* --consistent --source " + primary.Bootstrap)
	// A topic that the standby cannot create would hold back the recovery point of all.
	primary.Run("topics create --topic empty")
	primary.Produce("orders", "a=2")
	written := time.Now()
	pace := time.NewTicker(250 * time.Millisecond) // each attempt starts a process
	defer pace.Stop()
	real.Until(t, time.Minute, "a recovery point after the new topic", func() bool {
		<-pace.C
		var status struct {
			Links []struct {
				Point struct{ Time time.Time } `json:"recovery_point"`
			}
		}
		fixture.Check(t, json.Unmarshal([]byte(u.Output("mirror status --output json")), &status))
		return len(status.Links) == 1 && status.Links[0].Point.Time.After(written)
	})
	primary.Destroy(primary.Nodes...)
	u.Run("mirror failover --name primary")
	u.Run("mirror delete --name primary") // the primary is gone for good, and this ends the warning
	fixture.Equal(t, u.Read("orders", 0), "0:a=1", "1:a=2")
}

func useTheNewerGroups(t *testing.T, u fixture.User) {
	member := u.Client(kgo.ConsumerGroup("modern"), kgo.ConsumeTopics("orders"), kgo.ServerSideBalancer())
	fixture.Check(t, member.PollFetches(u.Context()).Err())
	member.Close()

	u.Run("configs alter --group workers --add-config share.auto.offset.reset=earliest")
	u.Await("configs describe --group workers", "share.auto.offset.reset=earliest")
	u.Produce("jobs", "k=first")
	fixture.Contains(t, u.Run("console-share-consumer --topic jobs --group workers --max-messages 1"), "first")

	none := []kmsg.TaskIDs{}
	join := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "counter", MemberID: "m", ProcessID: new("p"), RebalanceTimeoutMillis: 600_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"orders"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "counter-changelog"}}},
		}},
	}
	client := u.Client()
	real.Until(t, time.Minute, "a coordinator of the streams group", func() bool {
		for id := 1; id <= 2; id++ {
			if response, err := join.RequestWith(u.Context(), client.Broker(id)); err == nil && response.ErrorCode == 0 {
				return true
			}
		}
		return false
	})
	u.Await("topics list", "counter-changelog")
}

func useTiering(t *testing.T, u fixture.User) {
	u.Run("topics create --topic events --config remote.storage.enable=true --config local.retention.bytes=1")
	u.Produce("events", padded("a"))
	u.Produce("events", padded("b"))
	u.Await("get-offsets --topic events --time earliest-local", "events:0:1")
	fixture.Equal(t, u.Read("events", 0), "0:"+padded("a"), "1:"+padded("b"))
}

func TestABrokerThatIsDecommissionedWhileDownKeepsAndGetsNoReplica(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.With(real.PatientPeers, "balance.disk.limit.percent=100", "log.segment.delete.delay.ms=0"))
	c.Run("topics create --topic orders --replica-assignment 1:3")
	c.Produce("orders", "a=1")
	c.Node(3).Stop()
	u := c.At(c.Node(1).Addr)
	u.AwaitLiveBrokers(2)
	u.Fails("decommission --broker 3 --execute", "voter")
	u.Fails("topics create --topic wide --replication-factor 3", "Brokers 3 are down, and cordoned", "shows the brokers that are down")

	logs := func() int {
		found, err := filepath.Glob(filepath.Join(c.Node(3).Dir, "orders*"))
		fixture.Check(t, err)
		return len(found)
	}
	if logs() != 1 {
		t.Fatal("the stopped broker has no log")
	}
	c.Start(c.Node(3))
	real.Until(t, time.Minute, "the deletion of the log", func() bool { return logs() == 0 })
	fixture.Equal(t, c.Read("orders", 0), "0:a=1")
}
