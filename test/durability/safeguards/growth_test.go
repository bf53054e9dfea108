//go:build interop

package safeguards

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestCoordinatorTopicsCannotGrow(t *testing.T) {
	t.Parallel()
	c := startClusterOn(t, fixture.Standalone, 1)
	c.CreateTopicOn("t", []int32{1})
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, 7, -1)
	for i := range 20 {
		fixture.Check(t, c.SharedAdmin().CommitAllOffsets(c.Context(), fmt.Sprint("group-", i), offsets))
	}
	for topic, count := range map[string]int{"__consumer_offsets": 3, "__transaction_state": 1} {
		c.Fails("topics --alter --topic "+topic+" --partitions 10", "would map to other partitions")
		rejected(t, "would map to other partitions", "topics", "--zookeeper", c.ZooKeeper, "--alter", "--topic", topic, "--partitions", "10")
		path := "/brokers/topics/" + topic
		barnabas(t, "zookeeper-shell", c.ZooKeeper, "set", path, `{"version":1,"partitions":{"0":[1],"1":[1],"2":[1],"3":[1],"4":[1]}}`)
		untilLogged(t, c.Node(1), topic, "would map to other partitions", "reverting")
		real.Until(t, time.Minute, "the assignment is restored", func() bool {
			return strings.Count(barnabas(t, "zookeeper-shell", c.ZooKeeper, "get", path), ":[1]") == count
		})
	}
	c.Node(1).Stop()
	const path = "/brokers/topics/__consumer_offsets" // grown while no controller runs
	stored := regexp.MustCompile(`\{.*\}`).FindString(barnabas(t, "zookeeper-shell", c.ZooKeeper, "get", path))
	barnabas(t, "zookeeper-shell", c.ZooKeeper, "set", path, strings.Replace(stored, `"2":[1]`, `"2":[1],"3":[1],"4":[1]`, 1))
	c.Node(1).Restart(t)
	untilLogged(t, c.Node(1), "reverting")
	real.Until(t, time.Minute, "the assignment is "+stored, func() bool { // the write follows the log line
		return strings.Contains(barnabas(t, "zookeeper-shell", c.ZooKeeper, "get", path), stored)
	})
	for i := range 20 {
		wantCommitted(c, fmt.Sprint("group-", i), "t", 7)
	}
}
