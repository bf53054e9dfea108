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
	output := viewer.Await("status", "a topic that you may not describe has the problem repair-failing")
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
