//go:build interop

package kraft

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestClientsContinueAcrossAnImport(t *testing.T) {
	three := []string{combined, combined, combined}
	scenarios := map[string]scenario{"4.4-killed": {version: "4.4.0", roles: three, kill: true}}
	if load.EveryVariant() {
		separate := []string{"controller", "broker", "broker", "broker"}
		mixed := []string{"controller", combined, combined, "broker"}
		scenarios["4.4-stopped"] = scenario{version: "4.4.0", roles: separate, dynamic: true}
		scenarios["3.9-stopped"] = scenario{version: "3.9.1", roles: three, dynamic: true}
		scenarios["3.9-killed"] = scenario{version: "3.9.1", roles: mixed, kill: true}
	}
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			cluster, secured := newCluster(t, s)
			s.startKafka(cluster)
			c := startClients(t, s, cluster, secured)
			c.round()
			finishJava := func() {}
			if load.EveryVariant() {
				c.importAndUndo()
				finishJava = c.startJava()
			}
			c.importForGood()
			finishJava()
			stop(c.cluster)
			for _, n := range c.cluster.Nodes {
				run(c, n, "import-kraft --undo", false, "nothing was changed")
				run(c, n, "import-kraft", true, "already imported")
				if strings.Contains(n.Output(), "not a record of") {
					t.Errorf("node %d could not read a coordinator's record", n.ID)
				}
			}
		})
	}
}

// importAndUndo lets Barnabas elect leaders, which changes no log while no client connects.
func (c *clients) importAndUndo() {
	c.offline.Store(true)
	c.stopKafka(c.cluster)
	importAndStart(c.cluster)
	stop(c.cluster)
	for _, n := range slices.Backward(c.cluster.Nodes) {
		run(c, n, "import-kraft --undo --brokers-undone", true, "now Kafka's")
	}
	c.startKafka(c.cluster)
	c.offline.Store(false)
	c.round()
}

func (c *clients) importForGood() {
	before := c.describe()
	fixture.Check(c, c.transactional.BeginTransaction())
	c.write(c.transactional)
	dryRun, execute, _ := documentedImport(c)
	for _, n := range c.cluster.Nodes {
		run(c, n, dryRun, true, "ACLs: 4, SCRAM users: 1, delegation tokens: 1")
		run(c, n, execute, false, "stop the node first")
	}
	c.stopKafka(c.cluster)
	acknowledged := c.send(c.idempotent)
	importAndStart(c.cluster)
	acknowledged()
	c.write(c.transactional)
	fixture.Check(c, c.transactional.EndTransaction(c.ctx, kgo.TryCommit))
	c.round()
	if after := c.describe(); !slices.Equal(after, before) {
		c.Errorf("Kafka had\n%s\nBarnabas has\n%s", before, after)
	}
	c.awaitCompaction()

	newcomer := c.login(c.token)
	if id, _, err := newcomer.ProducerID(c.ctx); err != nil || id < 1000 {
		c.Errorf("producer id %d is of Kafka's first block: %v", id, err)
	}
	err := newcomer.ProduceSync(c.ctx, &kgo.Record{Topic: "private"}).FirstErr()
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		c.Errorf("a write without an ACL: %v", err)
	}
	c.write(newcomer)
	c.round()
}

// startJava runs Kafka's own clients under steady load, until finish has them check their records.
func (c *clients) startJava() (finish func()) {
	c.createTopic("java", 3, nil)
	cmd := real.Java(c, c.version, "testdata/Load.java", strings.Join(c.cluster.Seeds(), ","))
	input, err := cmd.StdinPipe()
	fixture.Check(c, err)
	p := real.Start(c, "Java clients", cmd)
	p.UntilRunning(patience, "consumed records", func() bool { return strings.Count(p.Output(), "is consuming") == 2 })
	return func() {
		fixture.Check(c, input.Close())
		if p.Wait(patience) != 0 {
			c.Error("the Java clients failed")
		}
	}
}
