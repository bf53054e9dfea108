//go:build interop

package changeover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	topic      = "t"
	partitions = 60

	txnTopic      = "x"
	txnPartitions = 6 // of __transaction_state too
)

// startKafka starts three brokers. Their ids, directories and server.properties stay when the program changes.
func startKafka(t *testing.T, server fixture.ZooKeeper, version, ibp string) *fixture.Cluster {
	t.Helper()
	return fixture.StartOn(t, server, 3, fixture.OfKafka(version, "384m"), fixture.FromFile(), fixture.With(
		"inter.broker.protocol.version="+ibp, "auto.create.topics.enable=false",
		"offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2",
		fmt.Sprintf("transaction.state.log.num.partitions=%d", txnPartitions), "min.insync.replicas=2", "controlled.shutdown.enable=true"))
}

// workload runs throughout the changeover.
type workload struct {
	produced *load.Load
	group    *load.Group
	txns     *load.Transactions
}

func startWorkload(t *testing.T, c *fixture.Cluster) *workload {
	t.Helper()
	w := &workload{}
	load.CreateTopic(t, c.SharedAdmin(), topic, partitions, []int32{1, 2, 3}, nil) // min.insync.replicas is the brokers'
	load.CreateTopic(t, c.SharedAdmin(), txnTopic, txnPartitions, []int32{1, 2, 3}, nil)
	load.UntilInSync(t, c.SharedAdmin(), topic, partitions, 3)
	load.UntilInSync(t, c.SharedAdmin(), txnTopic, txnPartitions, 3)
	w.produced = load.Start(t, topic, partitions, c.Seeds())
	w.group = load.StartGroup(t, topic, 2, c.Seeds())
	w.txns = load.StartTransactions(t, txnTopic, txnPartitions, 2, c.Seeds())
	w.group.More(2000)
	w.txns.More(10)
	return w
}

// replace stops a broker as an operator does, and starts a release of Kafka in its place, or Barnabas for "".
func replace(c *fixture.Cluster, w *workload, n *fixture.Node, kafka string) {
	t := c.T()
	t.Helper()
	w.produced.LongestGap()
	if code := n.Stop(); code != 0 && code != 143 { // a JVM's, for SIGTERM
		t.Errorf("broker %d ended with code %d", n.ID, code)
	}
	gap := w.produced.LongestGap()

	n.Kafka = kafka
	load.Throttled(t, func() { c.Start(n) })
	untilWhole(c, c.Nodes[n.ID%3]) // another
	w.group.More(1000)
	w.txns.More(5)
	t.Logf("broker %d is %s now: longest gap %v at its stop", n.ID, cmp.Or(kafka, "barnabas"), gap.Round(time.Millisecond))
}

// untilWhole waits until nothing is under-replicated, as the runbook does, and
// until clients see the same.
func untilWhole(c *fixture.Cluster, ask *fixture.Node) {
	c.T().Helper()
	for _, list := range []string{"--under-replicated-partitions", "--unavailable-partitions", "--under-min-isr-partitions"} {
		real.Until(c.T(), 2*time.Minute, "nothing is listed by "+list, func() bool {
			return c.Via(ask).Run("topics --describe "+list) == ""
		})
	}
	for name, n := range map[string]int{topic: partitions, "__consumer_offsets": 50, txnTopic: txnPartitions, "__transaction_state": txnPartitions} {
		load.UntilInSync(c.T(), c.SharedAdmin(), name, n, 3)
	}
}

// controllerLast returns the nodes with the controller at the end.
func controllerLast(c *fixture.Cluster) []*fixture.Node {
	c.T().Helper()
	said := real.Run(c.T(), time.Minute, exec.Command(real.Binary(c.T()), "zookeeper-shell", c.ZooKeeper, "get", "/controller"))
	list := slices.Clone(c.Nodes)
	for i, n := range list {
		if strings.Contains(said, fmt.Sprintf(`"brokerid":%d`, n.ID)) {
			c.T().Logf("broker %d is the controller", n.ID)
			return append(slices.Delete(list, i, i+1), n)
		}
	}
	c.T().Fatalf("no broker is the controller: %s", said)
	return nil
}

// finish holds what was sent against what is stored and what the group got.
func (w *workload) finish(c *fixture.Cluster) {
	c.T().Helper()
	w.txns.Finish()
	w.produced.Finish()
	committed := w.group.Finish(w.produced)
	ctx, cancel := context.WithTimeout(c.T().Context(), time.Minute)
	defer cancel()
	var stored kadm.OffsetResponses
	real.Until(c.T(), time.Minute, "the group's offsets", func() bool { // its coordinator has just moved
		var err error
		stored, err = c.SharedAdmin().FetchOffsets(ctx, "group")
		return err == nil
	})
	got := map[int32]int64{}
	stored.Each(func(o kadm.OffsetResponse) { got[o.Partition] = o.At })
	if !maps.Equal(got, committed) {
		c.T().Errorf("the group committed %v, stored is %v", committed, got)
	}
	load.UntilEqual(c.T(), c.Dirs(), topic, partitions)
}

// make test-release also starts from Kafka 2.8.2, and on the embedded ZooKeeper.
func TestRunningClusterChangesOverAndBack(t *testing.T) {
	for _, v := range []struct {
		version, ibp string
		embedded     bool
	}{{"3.9.1", "3.9", false}, {"2.8.2", "2.8", false}, {"3.9.1", "3.9", true}} {
		if (v.version != "3.9.1" || v.embedded) && !load.EveryVariant() {
			continue
		}
		name := v.version
		if v.embedded {
			name += "-embedded"
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := fixture.Apache
			if v.embedded {
				server = fixture.Standalone
			}
			c := startKafka(t, server, v.version, v.ibp)
			w := startWorkload(t, c)
			for _, n := range controllerLast(c) {
				replace(c, w, n, "")
			}
			elect := func() {
				c.Via(c.Node(1)).Run("leader-election --election-type preferred --all-topic-partitions")
			}
			for i, n := range controllerLast(c) {
				replace(c, w, n, v.version)
				if i == 0 && v.version != "2.8.2" { // under load, Kafka 2.8 can hang in the election
					elect()
				}
			}
			w.finish(c)
			elect()
		})
	}
}
