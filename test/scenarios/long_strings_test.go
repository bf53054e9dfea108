package scenarios

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/internal/cluster/mover"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestNoResponseHasAStringThatJavaCannotRead(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)

	// The name fits, but the error message repeats it.
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Version = 7
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: strings.Repeat("a", 32760), NumPartitions: 1, ReplicationFactor: 1}}
	created := raw.Ask[*kmsg.CreateTopicsResponse](t, c.Seeds()[0], request).Topics[0]
	if got, want := created.ErrorCode, kerr.InvalidTopicException.Code; got != want {
		t.Errorf("error code for a long name = %d, want %d", got, want)
	}
	if got := len(*created.ErrorMessage); got != 32767 {
		t.Errorf("bytes of the error message = %d, want 32767", got)
	}

	// Each half of the list fits into a request, but the whole would fit into no response.
	const key = "leader.replication.throttled.replicas"
	half := func(broker int) string {
		var entries []string
		for partition := range 3000 {
			entries = append(entries, fmt.Sprint(partition, ":", broker))
		}
		return strings.Join(entries, ",")
	}
	c.CreateTopic("moving", 1, key+"="+half(1))
	appended, err := c.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.AppendConfig, Name: key, Value: new(half(2))}}, "moving")
	fixture.Check(t, err)
	fixture.Contains(t, fmt.Sprint(appended[0].Err, appended[0].ErrMessage), "INVALID_CONFIG", key, "32767")

	whole := key + "=" + half(1) + "," + half(2)
	c.Fails("configs set --topic moving "+whole, "too long")
	_, printed, _ := real.Try(t, time.Minute, exec.Command(real.Binary(t), "configs", "--zookeeper", c.ZooKeeper, "--alter",
		"--entity-type", "topics", "--entity-name", "moving", "--add-config", key+"=["+half(1)+","+half(2)+"]"))
	fixture.Contains(t, printed, key, "32767")

	topic := mover.TopicResource("moving")
	stored, err := mover.ConfigsFrom(t.Context(), c.Client(), []mover.Resource{topic}, nil)
	fixture.Check(t, err)
	if got := stored[topic][key]; got != half(1) {
		t.Errorf("the list has %d bytes, want the %d of its first half", len(got), len(half(1)))
	}
}
