//go:build interop

package safeguards

import (
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release runs a cluster for a rarer case
func TestFollowerRejoinsALeaderThatKeepsNoEpochs(t *testing.T) {
	t.Parallel()
	properties := []string{"inter.broker.protocol.version=2.8", "log.message.format.version=0.10.2"}
	c := startCluster(t, 2, properties...)
	kafka := c.AddKafka(3, "2.8.2", fixture.With(properties...))
	c.CreateTopicOn("old", []int32{2, 3})
	producer := c.Client(kgo.DefaultProduceTopic("old"), kgo.DisableIdempotentWrite())
	for range 2 {
		c.SendRecords(producer, kgo.StringRecord("on both"))
		c.Node(2).Stop()
		c.AwaitISR("old", 3, 1)
		c.SendRecords(producer, kgo.StringRecord("on Kafka"))
		c.Node(2).Restart(t)
		c.AwaitISR("old", 3, 2)
		load.UntilEqual(t, []string{kafka.Dir, c.Node(2).Dir}, "old", 1)
	}
}
