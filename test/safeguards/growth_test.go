package safeguards

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/test/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestCoordinatorTopicsCannotGrow(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.createTopic("t", []int32{1})
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, 7, -1)
	for i := range 20 {
		must(t, c.admin.CommitAllOffsets(deadline(t), fmt.Sprint("group-", i), offsets))
	}
	for topic, count := range map[string]int{"__consumer_offsets": 3, "__transaction_state": 1} {
		rejected(t, "would map to other partitions", "topics", "--bootstrap-server", c.addr, "--alter", "--topic", topic, "--partitions", "10")
		rejected(t, "would map to other partitions", "topics", "--zookeeper", c.zookeeper, "--alter", "--topic", topic, "--partitions", "10")
		path := "/brokers/topics/" + topic
		barnabas(t, "zookeeper-shell", c.zookeeper, "set", path, `{"version":1,"partitions":{"0":[1],"1":[1],"2":[1],"3":[1],"4":[1]}}`)
		untilLogged(t, c.brokers[1], topic, "would map to other partitions", "reverting")
		real.Until(t, time.Minute, "the assignment is restored", func() bool {
			return strings.Count(barnabas(t, "zookeeper-shell", c.zookeeper, "get", path), ":[1]") == count
		})
	}
	c.brokers[1].Stop()
	c.brokers[1].Restart(t)
	admin := kadm.NewClient(c.client())
	for i := range 20 {
		found, err := admin.FetchOffsets(deadline(t), fmt.Sprint("group-", i))
		if o, _ := found.Lookup("t", 0); err != nil || o.At != 7 {
			t.Errorf("group-%d: offset %d, %v", i, o.At, err)
		}
	}
}
