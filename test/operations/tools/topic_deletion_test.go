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

	for _, line := range []string{"topics create orders", "topics create orders --if-not-exists"} {
		output := u.Fails(line, "Topic 'orders' is marked for deletion.", "still being deleted")
		fixture.Lacks(t, output, "already exists", "--if-not-exists")
	}

	direct := exec.Command(real.Binary(t), "topics", "create", "orders", "--if-not-exists",
		"--partitions", "1", "--replication-factor", "1", "--zookeeper", c.ZooKeeper)
	stdout, stderr, err := real.Try(t, time.Minute, direct)
	if err == nil {
		t.Errorf("with --zookeeper, the command succeeded, want a failure")
	}
	fixture.Contains(t, stdout+stderr, "Topic 'orders' is marked for deletion.")

	fixture.Check(t, zk.Delete(c.Context(), znode.KafkaBrokerPath(2), -1))
	u.Await("topics create orders", "Created topic orders.")
}
