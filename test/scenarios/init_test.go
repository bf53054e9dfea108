package scenarios

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestAClusterFromInitServesWithoutAWarning(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			// The limit keeps the disk of the test's machine out of the verdict.
			c := fixture.Init(t, nodes, fixture.With("balance.disk.limit.percent=100", real.PatientPeers))
			c.Produce("orders", "a=1")
			fixture.Equal(t, c.Read("orders", 0), "0:a=1")
			c.Await("topics describe --topic orders", fmt.Sprint("ReplicationFactor: ", nodes))
			useTheInternalTopics(t, c.User)
			awaitNoWarning(t, c.User)
			fixture.Contains(t, c.Init("--check"), "Every node has loaded its certificates.")

			check := exec.Command(real.Binary(t), "check-config", "server.properties", "--reject-unknown")
			check.Dir = c.Node(1).Home()
			fixture.Lacks(t, real.Run(t, time.Minute, check), "warning:", "no effect:")
			fixture.Lacks(t, c.Node(1).Output(), "configuration warning")
		})
	}
}

func TestAProducerDoesNotBringADeletedTopicBackOnAClusterFromInit(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	c.CreateTopic("prices", 3, "cleanup.policy=compact")
	c.Run("topics delete prices")
	const create = "barnabas topics create --topic prices --bootstrap-server"
	c.Await("why prices", create)

	c.Fails("produce prices --key k --file "+fixture.PropertiesFile(t, "v"), "does not exist", create)
	fixture.Lacks(t, c.Run("topics list"), "prices")
}
