//go:build interop

package mirror

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFailoverAndReversal(t *testing.T) {
	t.Parallel()
	primary, quorum := three(t, real.PatientPeers)
	nodes := quorum.Nodes
	standby, broker := single(t)
	primary.CreateTopic("t", 1)
	writeBatches(primary, "t", "a b", "c")
	open := primary.Client(kgo.TransactionalID("open"), kgo.TransactionTimeout(5*patience))
	fixture.Check(t, open.BeginTransaction())
	fixture.Check(t, open.ProduceSync(primary.Context(), &kgo.Record{Topic: "t", Value: []byte("aborted")}).FirstErr())
	createLink(standby, "t", primary, "--without-cuts")
	awaitEqual(standby, primary, "t", 1)
	standby.Succeeds("mirror pause --name t")
	writeBatches(primary, "t", "lost1", "lost2")
	commit(primary, "g", "t", 6)
	standby.Await("mirror status", "t paused 1 2 ")
	reverse := "mirror follow --name back --topics t --source " + broker.Addr
	primary.Fails(reverse, "still mirrors t")

	quorum.Kill(nodes...)
	standby.Succeeds("mirror failover --name t", "2 offsets below 6", "open transactions were aborted")
	broker.Kill()
	broker.Restart(t)
	writeBatches(standby, "t", "d", "e f")
	fixture.Check(t, expect("records", consumeUntil(standby, "f", kgo.ConsumeTopics("t")), "[a b c d e f]"))
	standby.Succeeds("mirror delete --name t")

	quorum.Start(nodes...)
	primary.Await(reverse, "changed nothing", "(t: up to 2)")
	primary.Succeeds(reverse + " --truncate")
	awaitEqual(primary, standby, "t", 1)
	primary.AwaitCommitted("g", "t", 4) // where the logs diverged
	expectReadOnly(primary, "t")
	load.UntilEqual(t, quorum.Dirs(), "t", 1)
	logs := nodes[0].Output() + nodes[1].Output() + nodes[2].Output()
	fixture.Check(t, contains(logs, "old_log_end_offset=6 log_end_offset=4"))

	promoteLink(primary, "back")
	writeBatches(primary, "t", "g")
	followLink(standby, "t", primary)
	awaitEqual(standby, primary, "t", 1)
	fixture.Check(t, expect("records", consumeUntil(standby, "g", kgo.ConsumeTopics("t")), "[a b c d e f g]"))
}

func TestADrillDoesNotTruncateThePrimary(t *testing.T) {
	t.Parallel()
	primary, _ := single(t)
	standby, _ := single(t)
	standby.CreateTopic("own", 1)
	writeBatches(standby, "own", "a") // so the failover appends a marker, and both logs end at offset 2
	primary.CreateTopic("t", 1)
	writeBatches(primary, "t", "a")
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "a")
	standby.Succeeds("mirror failover --name t")
	writeBatches(primary, "t", "b")
	primary.Fails("mirror follow --name t --topics t --source "+standby.Bootstrap,
		"(t: up to 1)", "--truncate", "drill")
	primary.Fails("mirror create --name t --topics t --source "+standby.Bootstrap, "use `mirror follow`")
	primary.Succeeds("mirror status", "no links")
	writeBatches(primary, "t", "c")

	standby.Succeeds("mirror delete --name t")
	standby.Succeeds("topics --delete --topic t")
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "a b c")
}

func TestAReversalKeepsOtherRecordsAtCopiedOffsets(t *testing.T) {
	t.Parallel()
	primary, broker := single(t)
	standby, _ := single(t)
	primary.CreateTopic("t", 1)
	writeBatches(primary, "t", "a")
	rollBack := copyDisk(primary, broker)
	writeBatches(primary, "t", "b", "c")
	createLink(standby, "t", primary)
	awaitValues(standby, "t", "a b c")
	standby.Succeeds("mirror failover --name t")
	rollBack()
	writeBatches(primary, "t", "x")

	followLink(primary, "t", standby)
	primary.Await("mirror status", "t stopped", "up to offset 1 that the source did not copy", "--truncate")
	awaitValues(primary, "t", "a x")
	primary.Succeeds("mirror resume --name t --truncate")
	awaitValues(primary, "t", "a b c")
}

// copyDisk copies a broker's disk. After rollBack its leader epochs repeat too.
func copyDisk(c fixture.User, b *fixture.Node) (rollBack func()) {
	b.Stop()
	dir, saved := filepath.Dir(b.Dir), c.T().TempDir()
	fixture.Check(c.T(), os.CopyFS(saved, os.DirFS(dir)))
	b.Restart(c.T())
	return func() {
		b.Stop()
		fixture.Check(c.T(), os.RemoveAll(dir))
		fixture.Check(c.T(), os.CopyFS(dir, os.DirFS(saved)))
		b.Restart(c.T())
	}
}

func page(addr, path string) string {
	response, err := http.Get("http://" + addr + path)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // a partial page fails the caller's check
	return string(body)
}

func TestATruncatedSourceStopsThePartition(t *testing.T) {
	t.Parallel()
	metrics := "127.0.0.1:" + real.FreePort(t)
	from, source := single(t)
	to, destination := single(t, "http.listen="+metrics)
	topics := []string{"t-rewritten", "t-shorter"}
	for _, topic := range topics {
		from.CreateTopic(topic, 1)
		writeBatches(from, topic, "a", "b")
	}
	rollBack := copyDisk(from, source)
	createLink(to, "t", from)
	for _, topic := range topics {
		writeBatches(from, topic, "c", "d")
		awaitValues(to, topic, "a b c d")
	}

	destination.Stop()
	rollBack()
	writeBatches(from, "t-rewritten", "x", "y", "z")
	destination.Restart(t)
	to.Await("mirror status", "t-rewritten stopped", "t-shorter stopped", "truncated to offset 2")
	to.Fails("status", "link t: ")
	series := page(metrics, "/metrics")
	fixture.Check(t, contains(series, `barnabas_mirror_stopped_partitions{link="t",topic="t-shorter"} 1`))
	awaitValues(to, "t-rewritten", "a b c d")

	to.Succeeds("mirror failover --name t --topics t-shorter --latest")
	to.Succeeds("mirror resume --name t --truncate")
	awaitValues(to, "t-rewritten", "a b x y z")
	writeBatches(to, "t-shorter", "e")
	awaitValues(to, "t-shorter", "a b c d e")
}

// Each cluster has a producer with id 0, whose first batch has sequence 0 (KIP-1279).
func TestProducerIDsDoNotCollideInAChain(t *testing.T) {
	t.Parallel()
	var clusters [3]fixture.User
	var brokers [3]*fixture.Node
	var producers [3]*kgo.Client
	for i := range clusters {
		clusters[i], brokers[i] = single(t)
		producers[i] = clusters[i].Client()
		id, _, err := producers[i].ProducerID(clusters[i].Context())
		fixture.Check(t, err)
		fixture.Check(t, expect("producer id", id, 0))
	}
	clusters[0].CreateTopic("t", 1)
	createLink(clusters[1], "t", clusters[0])
	createLink(clusters[2], "t", clusters[1])
	for i, c := range clusters {
		if i > 0 {
			promoteLink(c, "t")
			brokers[i].Kill() // recovery must not bring the source's producers back
			brokers[i].Restart(t)
		}
		fixture.Check(t, producers[i].ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte{"abc"[i]}}).FirstErr())
	}
	awaitValues(clusters[2], "t", "a b c")
}

// A copy must not lose what its source still has (redpanda#30785).
func TestRetentionWaitsForPromotion(t *testing.T) {
	t.Parallel()
	from, _ := single(t, "log.retention.check.interval.ms=3600000", "log.initial.task.delay.ms=3600000")
	to, _ := single(t, "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
	from.CreateTopic("t", 1, "retention.ms=1")
	writeBatches(from, "t", "a b")
	createLink(to, "t", from)
	awaitValues(to, "t", "a b")
	to.CreateTopic("own", 1, "retention.ms=1")
	for range 2 { // a whole retention check passes
		writeBatches(to, "own", "a")
		awaitValues(to, "own", "")
	}
	awaitValues(to, "t", "a b")
	promoteLink(to, "t")
	awaitValues(to, "t", "")
}
