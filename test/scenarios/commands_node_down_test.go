package scenarios

import (
	"testing"

	"barnabas/internal/operation/groups"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDailyCommandsWorkAroundANodeThatIsDown(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.With(real.PatientPeers))
	c.Run("topics create single --replica-assignment 1,3 --config min.insync.replicas=1")
	c.Send(c.Client(), "single", 0, "a")
	c.Commit("billing", "single", 0, 1)
	c.Node(3).Stop()
	u := c.At(c.Node(1).Addr)
	u.AwaitLiveBrokers(2)
	u.Await("topics describe single --under-min-isr-partitions", "Leader: none")
	u.Await("consumer-groups reset-offsets billing --topic single:0 --to-earliest --export", "single,0,0")
	u.Await("get-offsets single", "single:0:1")
	u.Fails("get-offsets single", "single-1")

	// A client begins with a random bootstrap server.
	for range 10 {
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Node(3).Addr, c.Node(1).Addr))
		fixture.Check(t, err)
		_, err = groups.ClassicState(u.Context(), client, "billing")
		client.Close()
		fixture.Check(t, err)
	}
}
