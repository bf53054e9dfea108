//go:build interop

package balance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

//tier:release fills a znode
func TestWhatNoZnodeCanHoldIsRejectedWithItsCause(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	c.CreateTopicOn("t", []int32{1})
	ctx, k := t.Context(), c.Client(kgo.RequestTimeoutOverhead(time.Minute))
	const cause = "jute.maxbuffer"

	request := mover.Intent{Goal: balance.Goal{Remove: []int32{2}, Factors: map[string]int{}}}
	for i := range 4200 {
		request.Goal.Factors[fmt.Sprintf("%0249d", i)] = 1
	}
	client := mover.Client{Kafka: k}
	_, err := client.Submit(ctx, request)
	fixture.Contains(t, fmt.Sprint(err), "4200 topics", "name fewer topics")
	fixture.Lacks(t, string(c.Znode("/config/brokers/2")), mover.CordonKey)

	// A broker stores keys that it does not know. Each value fits into a request, and together they exceed the znode.
	padding := map[string]string{}
	for i := range 40 {
		padding[fmt.Sprint("padding", i)] = strings.Repeat("x", 30_000)
	}
	err = client.SetConfig(ctx, mover.Resource{Type: kmsg.ConfigResourceTypeBroker}, padding)
	fixture.Contains(t, fmt.Sprint(err), cause)

	c.Fails("topics create --topic huge --partitions 100000 --replication-factor 1", cause, "topic 'huge'")
	c.Fails("topics alter --topic t --partitions 100000", cause, "topic 't'")

	var principals []string
	for i := range 2000 {
		principals = append(principals, fmt.Sprintf("User:%0500d", i))
	}
	acls := kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).Allow(principals...)
	results, err := kadm.NewClient(k).CreateACLs(ctx, acls)
	fixture.Check(t, err)
	fixture.Contains(t, fmt.Sprint(results[0].Err, results[0].ErrMessage), "INVALID_REQUEST", "too many ACLs", cause)
}
