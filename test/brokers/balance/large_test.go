//go:build interop

package balance

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestWhatNoZnodeCanHoldIsRejectedWithItsCause(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	c.CreateTopicOn("t", []int32{1})
	ctx, admin := c.Context(), c.Admin()
	const cause = "jute.maxbuffer"

	request := mover.Intent{Goal: balance.Goal{Remove: []int32{2}, Factors: map[string]int{}}}
	for i := range 4200 {
		request.Goal.Factors[fmt.Sprintf("%0249d", i)] = 1
	}
	client := mover.Client{Kafka: c.Client()}
	_, err := client.Submit(ctx, request)
	fixture.Contains(t, fmt.Sprint(err), cause, "4200 topics")
	fixture.Lacks(t, string(c.Znode("/config/brokers/2")), mover.CordonKey)

	err = client.SetConfig(ctx, mover.TopicResource("t"), map[string]string{"leader.replication.throttled.replicas": strings.Repeat("0:1,", 300_000) + "0:1"})
	fixture.Contains(t, fmt.Sprint(err), cause)

	c.Fails("topics create --topic huge --partitions 100000 --replication-factor 2", cause, "topic 'huge'")
	c.Fails("topics alter --topic t --partitions 100000", cause, "topic 't'")

	var principals []string
	for i := range 2000 {
		principals = append(principals, fmt.Sprintf("User:%0500d", i))
	}
	results, err := admin.CreateACLs(ctx, kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).Allow(principals...))
	fixture.Check(t, err)
	fixture.Contains(t, fmt.Sprint(results[0].Err, results[0].ErrMessage), "INVALID_REQUEST", "too many ACLs", cause)
}
