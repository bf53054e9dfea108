//go:build interop

package tools

import (
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// kafka-assigner runs these lines, and ignores their exit status.
//
//tier:release runs a cluster for a rarer case of a command
func TestAReassignmentFindsItsBrokersInZooKeeper(t *testing.T) {
	t.Parallel()
	cluster := fixture.Start(t, 3, fixture.With(real.PatientPeers))
	cluster.CreateTopicOn("t", []int32{1})
	for _, node := range cluster.Nodes {
		cluster.Via(node).Await("topics list", "t\n")
	}

	c := commands{t, cluster.Bootstrap, cluster.Node(1).Keeper, t.TempDir()}
	c.plan("plan.json", "t", "0", "1,2,3")
	script := func(line string) string {
		cmd := c.command(line)
		cmd.Args[0] = "kafka-reassign-partitions.sh"
		return real.Run(t, time.Minute, cmd)
	}

	script("--execute --zookeeper @Z --reassignment-json-file @D/plan.json")
	real.Until(t, time.Minute, "--verify to report the move as completed", func() bool {
		return strings.Contains(script("--verify --zookeeper @Z --reassignment-json-file @D/plan.json"), "t-0 is completed")
	})
	cluster.AwaitISR("t", 1, 3)
	fixture.Contains(t, script("--list --zookeeper @Z/zookeeper --bootstrap-server @B"), "No partition reassignments")

	c.file("tls.properties", "security.protocol=SSL")
	for options, want := range map[string]string{
		"--zookeeper @Z/zookeeper":                          "No broker is registered",
		"--zookeeper @Z --command-config @D/tls.properties": "No broker has a listener for SSL",
	} {
		_, stderr, err := real.Try(t, time.Minute, c.command("reassign-partitions list "+options))
		if err == nil || !strings.Contains(stderr, want) {
			t.Errorf("list %s says %q (%v), want a failure with %q", options, stderr, err, want)
		}
	}
}
