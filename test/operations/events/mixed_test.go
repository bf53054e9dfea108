//go:build interop && release

package events

import (
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestEventsNameEachBrokerWithoutAHistory(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 2, fixture.With(roomyDisk))
	c.Add(3, fixture.With("history.enable=false"))
	kafka := c.AddKafka(4, "3.9.1")
	c.Add(5, fixture.OfRelease(real.PreviousRelease))
	c.AwaitLiveBrokers(5)

	c.Node(2).Freeze()
	defer c.Node(2).Thaw()
	c.Via(kafka).Succeeds("events", "node 1 started",
		"broker 2 is missing (no response)", "broker 3 is missing (history.enable is false)",
		"broker 4 is missing (Apache Kafka keeps none)", "broker 5 is missing (releases before 0.14.0 keep none)")
}

func TestStatusAndWhyMentionNoEventsOnKafka(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"2.6.3", "3.9.1"} {
		c := fixture.NewOn(t, fixture.Apache, 0)
		c.AddKafka(1, version)
		c.CreateTopic("clicks", 1)
		c.Fails("events", "Apache Kafka")
		fixture.Lacks(t, c.Output("status")+c.Output("why clicks"), "events")
	}
}
