//go:build interop

package tools

import (
	"os/exec"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

//tier:release runs a cluster for a rarer case of a command
func TestCreatingATopicSaysThatItsNameIsStillBeingDeleted(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 2)
	c.CreateTopicOn("orders", []int32{1, 2})
	u := c.Via(c.Node(1))
	u.Fails("topics create orders", "already exists", "--if-not-exists")

	// The deletion waits for a stopped broker that was last seen as Kafka.
	c.Node(2).Stop()
	u.AwaitLiveBrokers(1)
	zk := c.Session()
	for _, path := range []string{znode.KafkaBrokerPath(2), znode.DeleteTopicPath("orders")} {
		_, _, err := zk.CreateRecursive(c.Context(), path, nil, zookeeper.Persistent)
		fixture.Check(t, err)
	}
	u.Await("status --output json", "deletion-blocked")
	u.AwaitGone("topics list", "orders")

	output := u.Fails("topics create orders", "Topic 'orders' is marked for deletion.", "still being deleted")
	fixture.Lacks(t, output, "already exists", "--if-not-exists")

	direct := func(options ...string) *exec.Cmd {
		args := []string{"topics", "create", "orders", "--partitions", "1", "--replication-factor", "1", "--zookeeper", c.ZooKeeper}
		return exec.Command(real.Binary(t), append(args, options...)...)
	}
	stdout, stderr, err := real.Try(t, time.Minute, direct())
	if err == nil {
		t.Errorf("with --zookeeper, the command succeeded, want a failure")
	}
	fixture.Contains(t, stdout+stderr, "Topic 'orders' is marked for deletion.")

	// Kafka's script succeeds too.
	for _, command := range []*exec.Cmd{u.Command("topics create orders --if-not-exists"), direct("--if-not-exists")} {
		stdout, stderr, err := real.Try(t, time.Minute, command)
		if err != nil || stdout != "" {
			t.Errorf("%v printed %q (%v), want success and no output", command.Args, stdout, err)
		}
		fixture.Contains(t, stderr, "Warning: topic orders is being deleted, and was not created.")
	}

	fixture.Check(t, zk.Delete(c.Context(), znode.KafkaBrokerPath(2), -1))
	u.Await("topics create orders", "Created topic orders.")
}
