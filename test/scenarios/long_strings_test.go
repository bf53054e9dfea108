package scenarios

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Since 1.15.2, kmsg encodes no string over 32 KiB. A broker must handle that before it takes such a release.
func TestAResponseMayHaveAStringOver32KiB(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)

	// The name fits, but the error message repeats it.
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Version = 7
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: strings.Repeat("a", 32760), NumPartitions: 1, ReplicationFactor: 1}}
	response := raw.Ask[*kmsg.CreateTopicsResponse](t, c.Seeds()[0], request)
	if got, want := response.Topics[0].ErrorCode, kerr.InvalidTopicException.Code; got != want {
		t.Errorf("error code for a long name = %d, want %d", got, want)
	}

	throttled := "leader.replication.throttled.replicas=" + strings.Repeat("10000:1,", 6000) + "0:0"
	c.CreateTopic("moving", 1, throttled)
	c.Await("topics describe moving", throttled)
}
