//go:build interop

package safeguards

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestCoordinatorTopicsCannotGrow(t *testing.T) {
	t.Parallel()
	connect := real.StartKeeperAt(t, "127.0.0.1", real.FreePort(t), func(cmd *exec.Cmd) *exec.Cmd { return cmd }).Addr
	c := startCluster(t, 1, "zookeeper.connect="+connect)
	c.zookeeper = connect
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
	const path = "/brokers/topics/__consumer_offsets" // grown while no controller runs
	stored := regexp.MustCompile(`\{.*\}`).FindString(barnabas(t, "zookeeper-shell", connect, "get", path))
	barnabas(t, "zookeeper-shell", connect, "set", path, strings.Replace(stored, `"2":[1]`, `"2":[1],"3":[1],"4":[1]`, 1))
	c.brokers[1].Restart(t)
	untilLogged(t, c.brokers[1], "reverting")
	real.Until(t, time.Minute, "the assignment is "+stored, func() bool { // the write follows the log line
		return strings.Contains(barnabas(t, "zookeeper-shell", connect, "get", path), stored)
	})
	for i := range 20 {
		c.wantCommitted(fmt.Sprint("group-", i), "t", 7)
	}
}
