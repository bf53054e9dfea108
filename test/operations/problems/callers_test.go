//go:build interop

package problems

import (
	"os/exec"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func checkConfig(t *testing.T, n *fixture.Node) *exec.Cmd {
	return exec.Command(real.Binary(t), "check-config", "--cluster", n.File(t))
}

func TestProblemsOfAnEarlierReleaseAreDerived(t *testing.T) {
	t.Parallel()
	o := observe(t, 3, fixture.OfRelease(real.Release0_4), fixture.With(roomyDisk, real.PatientPeers))
	o.Run("topics create --topic single --replica-assignment 1")
	o.Run("topics create --topic loose --replica-assignment 1:2:3")
	fixture.Contains(t, o.Await("status", "topic loose has min.insync.replicas=1"), "The cluster is healthy",
		"Release: Barnabas before 0.5.0 on brokers [1 2 3].", "partition 0 of single has only one replica")

	upgraded := o.Node(3)
	upgraded.Stop()
	fixture.Contains(t, o.Await("status", "1 partition is unhealthy"), "The cluster is degraded", "broker 3 is down")
	upgraded.Binary = ""
	o.Start(upgraded)
	fixture.Contains(t, o.Await("status", "The cluster is healthy"), "the brokers run different releases", "new topics get only one replica")

	for _, n := range o.Nodes[:2] {
		n.Stop()
		n.Binary = ""
		o.Start(n)
		if n.ID == 1 {
			o.Await("status", "Barnabas before 0.5.0 on brokers [2]")
		}
	}
	o.await("healthy", false, "mixed-releases")
	o.await("healthy", true, "default-single-copy")
}

func TestHiddenProblemsCountButAreNotNamed(t *testing.T) {
	t.Parallel()
	sasl := "127.0.0.1:" + real.FreePort(t)
	c := fixture.Start(t, 1, withLogin(sasl, "viewer"), fixture.With(roomyDisk))
	viewer := c.At(sasl).As(loginOf("viewer"))
	c.Run("acls add --allow-principal User:viewer --cluster --operation Describe --operation DescribeConfigs")
	c.Run("topics create --topic salaries")
	c.Produce("salaries", "a=first")
	c.Produce("salaries", "b=second")
	corrupt(t, c, "salaries")

	c.Await("status", "accept-loss --topic salaries")
	output := viewer.Await("status", "a topic that this principal may not describe has the problem repair-failing")
	fixture.Contains(t, output, "The cluster is degraded", "see barnabas why TOPIC for (hidden)")
	if json := viewer.Output("status --output json"); strings.Contains(output+json, "salaries") {
		t.Errorf("the topic is named:\n%s%s", output, json)
	}

	for _, line := range []string{"protect --execute", "rebalance", "decommission --broker 3"} {
		viewer.Fails(line, "needs Describe on all topics")
	}

	c.Run("acls add --allow-principal User:viewer --topic salaries --operation Describe")
	viewer.Await("status", "accept-loss --topic salaries --partition 0 --offsets 1-1 --bootstrap-server "+sasl+" --command-config /")
	viewer.Fails("protect", "needs DescribeConfigs on all topics")
}
