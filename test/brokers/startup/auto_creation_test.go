//go:build interop

package startup

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//tier:release runs a cluster for a rarer case
func TestAFailingAutomaticCreationIsExplainedWithoutAFlood(t *testing.T) {
	t.Parallel()
	b := real.Barnabas(t, 1, "default.replication.factor=3", "offsets.topic.replication.factor=3")
	raw.CreateTopic(t, b.Addr, "t", 1)
	consumer := real.Start(t, "consumer", exec.Command(real.Binary(t), "console-consumer", "--bootstrap-server", b.Addr, "--topic", "t", "--group", "g", "--commit-on-write"))
	c := raw.Dial(t, b.Addr)
	for range 200 {
		raw.Do[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Version: 4, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("other")}}})
	}
	if n := strings.Count(b.Output(), "automatic topic creation failed"); n < 1 || n > 20 {
		t.Errorf("%d log lines for 200 requests", n)
	}
	consumer.UntilRunning(2*time.Minute, "the reason", func() bool { return strings.Contains(consumer.Output(), "offsets.topic.replication.factor") })
}
