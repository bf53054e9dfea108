//go:build interop

package changeover

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// step returns the manual's command that begins with these words. The pairs replace its names and paths.
func step(t *testing.T, words string, pairs ...string) string {
	rest := manual.Arguments(t, "docs/operate/migration/back-to-kafka.md", "barnabas "+words)[0]
	command := strings.TrimSuffix(words+" "+rest, " --profile prod")
	return strings.NewReplacer(pairs...).Replace(command)
}

//tier:release starts JVMs, and CI has the changeover and the move from a quorum
func TestAQuorumGoesBackToKafka(t *testing.T) {
	t.Parallel()
	const superUser = "super.users=User:ANONYMOUS"
	c := fixture.Start(t, 3, fixture.With(real.PatientPeers, superUser, "default.replication.factor=3",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	offline := func(line string) string {
		out, notes, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), strings.Fields(line)...))
		if err != nil {
			t.Fatalf("command %q failed: %v\n%s%s", line, err, out, notes)
		}
		return out + notes
	}
	commit := func(u fixture.User, pair string) {
		producer := u.Client(kgo.TransactionalID("billing"))
		defer producer.Close()
		fixture.Check(t, producer.BeginTransaction())
		u.Send(producer, "orders", 0, pair)
		fixture.Check(t, producer.EndTransaction(u.Context(), kgo.TryCommit))
	}
	c.Run("topics --create --topic orders --config retention.ms=123456789")
	c.Run("acls --add --allow-principal User:alice --operation Read --topic orders")
	c.Run("configs set --broker-defaults team.shop.prefixes=shop. team.shop.min.replicas=3")
	commit(c.User, "a=1")
	member := c.Client(kgo.ConsumerGroup("modern"), kgo.ConsumeTopics("orders"), kgo.ServerSideBalancer())
	fetched := member.PollRecords(c.Context(), 1)
	fixture.Check(t, fetched.Err())
	fixture.Check(t, member.CommitRecords(c.Context(), fetched.Records()...))
	member.Close()
	c.Await("share-groups --reset-offsets --group queue --topic orders --to-earliest --execute", "queue orders 0 0")

	c.Run(step(t, "configs alter --broker-defaults"))
	c.Run(step(t, "features"))
	exported := map[string]string{
		"modern": c.Run(step(t, "consumer-groups reset-offsets billing --export", "billing", "modern")),
		"queue":  c.Run(step(t, "share-groups reset-offsets workers --export", "workers", "queue")),
	}
	c.Run(step(t, "share-groups delete"))
	c.Run(step(t, "topics delete"))
	c.AwaitGone("topics --list", "__share_group_state")

	// The voter that stops first misses a change.
	c.Node(1).Stop()
	c.Await("configs --alter --topic orders --add-config segment.ms=987654321", "Completed")
	c.Node(2).Stop()
	c.Node(3).Stop()
	keeper := func(n *fixture.Node) string { return filepath.Join(n.Dir, "barnabas.keeper") }
	position := func(n *fixture.Node) (numbers []int) {
		report := offline(step(t, "metadata-quorum", "data/barnabas.keeper", keeper(n)))
		for _, match := range regexp.MustCompile(`(?:Term|Index):\s+(\d+)`).FindAllStringSubmatch(report, -1) {
			number, _ := strconv.Atoi(match[1])
			numbers = append(numbers, number)
		}
		return numbers
	}
	newest := slices.MaxFunc(c.Nodes, func(a, b *fixture.Node) int { return slices.Compare(position(a), position(b)) })
	data := filepath.Join(t.TempDir(), "export")
	export := step(t, "zookeeper export", "data/barnabas.keeper", keeper(newest), "exported", data)
	fixture.Contains(t, offline(export), "one of 3 voters", "metadata-quorum inspect")
	zk := real.StartZooKeeper(t, "dataDir="+data)
	pace := time.NewTicker(time.Second)
	defer pace.Stop()
	real.Until(t, 3*time.Minute, "the end of the old sessions", func() bool {
		<-pace.C
		return strings.Contains(offline(step(t, "zookeeper-shell", "zookeeper1:2181", zk.Addr)), "[]")
	})

	var addresses []string
	for _, n := range c.Nodes {
		aside := t.TempDir()
		offsets, err := filepath.Glob(filepath.Join(n.Dir, "__consumer_offsets-*"))
		fixture.Check(t, err)
		for _, dir := range append(offsets, keeper(n)) {
			fixture.Check(t, os.Rename(dir, filepath.Join(aside, filepath.Base(dir))))
		}
		broker := real.Kafka(t, "3.9.1", n.ID, zk.Addr, "log.dirs="+n.Dir, "inter.broker.protocol.version=3.9", superUser,
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "log.cleaner.dedupe.buffer.size=4194304")
		addresses = append(addresses, broker.Addr)
	}
	kafka := fixture.UserOf(t, strings.Join(addresses, ","))
	real.Until(t, 3*time.Minute, "full replication", func() bool {
		<-pace.C
		output, status := kafka.Try("topics --describe --under-replicated-partitions")
		return status == 0 && strings.TrimSpace(output) == ""
	})
	for group, want := range map[string]int64{"modern": 1, "queue": 0} {
		file := filepath.Join(t.TempDir(), group+".csv")
		fixture.Check(t, os.WriteFile(file, []byte(exported[group]), 0o600))
		kafka.Committed(group, "orders", 0) // waits for its coordinator
		kafka.Run(step(t, "consumer-groups reset-offsets billing --from-file", "billing.csv", file, "billing", group))
		if got := kafka.Committed(group, "orders", 0); got != want {
			t.Errorf("group %s is at offset %d, not %d", group, got, want)
		}
	}
	fixture.Contains(t, kafka.Run("topics --describe --topic orders"), "retention.ms=123456789", "segment.ms=987654321")
	fixture.Contains(t, kafka.Run("acls --list"), "User:alice")
	fixture.Lacks(t, kafka.Run("configs describe --broker-defaults"), "team.")
	commit(kafka, "b=2")
	fixture.Equal(t, kafka.Read("orders", 0), "0:a=1", "2:b=2")
}
