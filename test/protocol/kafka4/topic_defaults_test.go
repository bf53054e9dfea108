package kafka4

import (
	"os/exec"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Tools copy a topic's whole config. A key that Kafka 3.9 lacks must not reach the znode, or Kafka
// would reject each change of that config after a rollback.
func TestATopicAcceptsAllOfKafkasDefaultsAndStoresNoNewKey(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With("group.coordinator.rebalance.protocols=classic"))
	defaults := map[string]*string{}
	var changes []kadm.AlterConfig
	for _, row := range definitions(t, "topic") {
		if name, value := row[0], row[2]; value != "<null>" {
			defaults[name] = &value
			changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
		}
	}
	checkStored := func() {
		t.Helper()
		stored := real.Run(t, time.Minute, exec.Command(real.Binary(t), "zookeeper-shell", c.Node(1).Keeper, "get", "/config/topics/t"))
		fixture.Contains(t, stored, "retention.ms")
		fixture.Lacks(t, stored, "decompressed", "copy.lag", "deadletter")
	}
	admin := c.Admin()
	_, err := admin.CreateTopic(c.Context(), 1, 1, defaults, "t")
	fixture.Check(t, err)
	checkStored()
	altered, err := admin.AlterTopicConfigs(c.Context(), changes, "t")
	fixture.Check(t, err)
	fixture.Check(t, altered[0].Err)
	checkStored()
	c.Fails("topics create --topic delayed --config remote.copy.lag.ms=1000", "remote.copy.lag.ms supports only its default, 0")
}
