//go:build interop

package administration

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"

	"github.com/segmentio/kafka-go"
)

// kafka-go's Conn stays with the node that it has dialed, and retries nothing.
func TestKafkaGoAdministersThroughAnyNodeOnceTheControllerHasCrashed(t *testing.T) {
	c := fixture.Start(t, 3, fixture.With("default.replication.factor=2"))
	controller, others := roles(t, c)
	c.CreateTopic("t", 12)
	controller.Kill()
	for _, node := range others {
		conn, err := kafka.Dial("tcp", node.Addr)
		fixture.Check(t, err)
		defer conn.Close()
		fixture.Check(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		fixture.Check(t, conn.DeleteTopics("t"))
		fixture.Check(t, conn.CreateTopics(kafka.TopicConfig{Topic: "t", NumPartitions: 12, ReplicationFactor: 2}))

		// kafka-go hides TOPIC_ALREADY_EXISTS.
		at := connect(t, node)
		at.expect("Metadata", at.describe("t", false).ErrorCode, wire.None)

		partitions, err := conn.ReadPartitions(fmt.Sprint("automatic-", node.ID))
		fixture.Check(t, err)
		if len(partitions) != 1 || partitions[0].Leader.Host == "" {
			t.Errorf("a topic on first use: %+v", partitions)
		}
	}
}
