//go:build interop

package tools

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCommandsDoWhatTheirFirstAttemptMeans(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	for name, try := range map[string]func(*testing.T, fixture.User){
		"ACLs":                            addACLsAtFirstAttempt,
		"a long delay":                    createQueueWithLongDelay,
		"a queue whose topic is replaced": consumeQueueOfReplacedTopic,
		"options of Kafka 4.4":            measureWithNewerOptions,
		"a transaction to terminate":      terminateTransaction,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			try(t, c.In(t))
		})
	}

	c.CreateTopic("first", 1)
	c.Produce("first", "k=oldest")
	c.Succeeds("consume first --from-beginning", "oldest")
	c.Exits(1, "consume first --from-beginning --last 1", "does not go together")
	c.Exits(1, "share-groups create lonely", "--topic is missing")
	fixture.Lacks(t, c.Exits(1, "cluster logdirs", "barnabas topics list -l --sort size"), "barnabas cluster id")
	fixture.Lacks(t, c.Exits(1, "acls clear", "choose list, add or remove"), "topics empty")
	c.Exits(1, "users lists", "Did you mean list?")
	c.Succeeds("consumer-groups validate-regex a.*", "is valid")
	c.Exits(1, "consumer-groups --validate-regex a(", "is invalid")
}

func addACLsAtFirstAttempt(t *testing.T, u fixture.User) {
	const noGroups = "grants nothing until"
	fixture.Lacks(t, u.Succeeds("acls add --allow-principal User:a --topic t --operation read,write,describe"), "Warning")
	u.Succeeds("acls list --principal User:a", "operation=READ", "operation=WRITE", "operation=DESCRIBE")
	u.Exits(1, "acls add --allow-principal User:a --topic t --operation read,wirte", `no operation "wirte"`)
	u.Succeeds("acls add --allow-principal Group:ops --topic t", noGroups)
	u.Succeeds("acls add --deny-principal User:a,User:b --topic t", "not a list")

	file := filepath.Join(t.TempDir(), "acls.yaml")
	fixture.Check(t, os.WriteFile(file, []byte(`acls: [{principal: "Group:dev", resource: {type: topic, name: t}, operations: [read]}]`), 0o600))
	u.Succeeds("apply "+file, noGroups)
	fixture.Lacks(t, u.Succeeds("apply "+file), noGroups)
}

func createQueueWithLongDelay(t *testing.T, u fixture.User) {
	const create, threeWeeks = "share-groups create trials --topic trials --delay 14d", "retention.ms=1814400000"
	u.Succeeds(create+" --dry-run", threeWeeks, "after 21 days")
	fixture.Lacks(t, u.Succeeds(create, threeWeeks), "Warning")
	u.Succeeds("configs describe trials", threeWeeks)

	// An existing topic keeps its retention, and so does a new one whose default is enough.
	u.Exits(1, "share-groups create trials --topic trials --delay 30d", "longer retention.ms")
	u.Succeeds("configs describe trials", threeWeeks)
	u.Run("share-groups create soon --topic soon --delay 1d")
	fixture.Lacks(t, u.Run("configs describe soon"), "retention.ms")

	u.CreateTopic("stamped", 1)
	u.Succeeds("share-groups create stamped --topic stamped --delay 1d",
		"barnabas configs set stamped message.timestamp.type=LogAppendTime --bootstrap-server "+u.Bootstrap)
}

func consumeQueueOfReplacedTopic(t *testing.T, u fixture.User) {
	u.Run("share-groups create replaced --topic replaced")
	u.Produce("replaced", "k=before")

	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	fixture.Check(t, err)
	defer out.Close()
	consumer := u.Command("console-share-consumer replaced -g replaced --commit-on-write")
	consumer.Stdout, consumer.Stderr = out, out
	fixture.Check(t, consumer.Start())
	defer consumer.Wait()
	defer consumer.Process.Kill()

	awaitLines := func(text string, want int) {
		u.Eventually(func() error {
			printed, _ := os.ReadFile(out.Name())
			if got := strings.Count(string(printed), text); got != want {
				return fmt.Errorf("the consumer has printed %q %d times, want %d:\n%s", text, got, want, printed)
			}
			return nil
		})
	}
	awaitLines("before", 1)

	u.Run("topics delete replaced")
	u.Await("topics create replaced", "Created")
	u.Produce("replaced", slices.Repeat([]string{"k=after"}, 10)...)
	awaitLines("after", 10)
}

func measureWithNewerOptions(t *testing.T, u fixture.User) {
	const send = "producer-perf-test --topic perf-a --num-records 4 --payload-monotonic --throughput -1 "
	u.CreateTopic("perf-a", 1)
	u.CreateTopic("perf-b", 1)
	u.Succeeds(send+"--command-property acks=1 linger.ms=1 --warmup-records 1 --key-distribution range --record-key-range 3",
		"4 records sent", "3 steady state records sent")
	if got, want := u.Read("perf-a", 0), []string{"0:0=0", "1:1=1", "2:2=2", "3:0=3"}; !slices.Equal(got, want) {
		t.Errorf("records = %q, want %q", got, want)
	}
	u.Succeeds("producer-perf-test --topic perf-b --num-records 3 --record-size 1 --throughput 50 --reporting-interval 1", "ms max latency.\n")
	u.Exits(1, send+"--command-property acks=most", "acks")
	u.Exits(1, send+"--key-distribution random", "needs a --record-key-range")
	u.Exits(1, send+"--warmup-records 4", "less than --num-records")

	u.Succeeds("consumer-perf-test --include perf-.* --num-records 7 --command-property client.id=measured --timeout 1m -o json", `"records":7`)
	u.Exits(1, "consumer-perf-test --topic perf-a --include perf-.* --num-records 1", "does not go together")

	plan := filepath.Join(t.TempDir(), "plan.json")
	fixture.Check(t, os.WriteFile(plan, []byte(`{"partitions": [{"topic": "perf-a", "partition": 0, "replicas": [1]}]}`), 0o600))
	u.Succeeds("reassign-partitions execute --disallow-replication-factor-change -f "+plan, "perf-a-0")
}

func terminateTransaction(t *testing.T, u fixture.User) {
	u.CreateTopic("open", 1)
	producer := u.Client(kgo.TransactionalID("open-1"))
	fixture.Check(t, producer.BeginTransaction())
	u.Send(producer, "open", 0, "k=v")

	u.Succeeds("transactions list --transactional-id-pattern open-.", "open-1")
	fixture.Lacks(t, u.Run("transactions list --transactional-id-pattern open"), "open-1")
	u.Exits(1, "transactions terminate open-2", "does not exist")
	u.Succeeds("transactions terminate open-1 --dry-run", "would fence")
	u.Succeeds("transactions describe open-1", "Ongoing")

	u.Run("transactions forceTerminateTransaction --transactionalId open-1")
	fixture.Lacks(t, u.Run("transactions describe open-1"), "Ongoing")
	if err := producer.EndTransaction(u.Context(), kgo.TryCommit); err == nil {
		t.Error("the commit of a terminated transaction succeeds, want an error")
	}
}

//tier:release runs a cluster for a rarer case of a command
func TestWhyNamesABrokerThatIsFrozen(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 3, fixture.With(real.PatientPeers, "zookeeper.session.timeout.ms=40000", "offsets.topic.num.partitions=3"))
	c.Run("topics create spread --replica-assignment 1,2,3")
	for partition := range int32(3) {
		c.Send(c.Client(), "spread", partition, "k=v")
	}

	// The groups are tried until the frozen broker coordinates one, and another broker one.
	const frozen = 3
	groups := map[bool]string{}
	for i := 0; len(groups) < 2; i++ {
		name := fmt.Sprint("group", i)
		c.Commit(name, "spread", 0, 0)
		groups[c.Admin().FindGroupCoordinators(c.Context(), name)[name].NodeID == frozen] = name
	}
	plan := filepath.Join(t.TempDir(), "plan.json")
	fixture.Check(t, os.WriteFile(plan, []byte(`{"partitions": [{"topic": "spread", "partition": 0, "replicas": [1, 2]}]}`), 0o600))
	c.Exits(1, "reassign-partitions execute --disallow-replication-factor-change -f "+plan, "spread-0 from 1 to 2")

	c.Node(frozen).Freeze()
	t.Cleanup(c.Node(frozen).Thaw)
	named := fmt.Sprintf("broker %d at %s did not respond", frozen, c.Node(frozen).Addr)
	u := c.Via(c.Node(1))
	fixture.Lacks(t, u.Exits(1, "why --group "+groups[true], named), "advertised.listeners")
	u.Succeeds("why --interval 1s --group "+groups[false], named, "unavailable")
}
