//go:build bench

package bench

import (
	"fmt"
	"testing"

	"barnabas/test/raw"
	"barnabas/test/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestACLAndQuotaOverhead compares the CPU per small request of a plain broker
// with one that has 10,000 ACLs and meters every request against quotas.
func TestACLAndQuotaOverhead(t *testing.T) {
	const name, turns, perTurn = "team-4712", 1000, 200
	brokers := []*real.BarnabasBroker{
		real.Barnabas(t, 1),
		real.Barnabas(t, 1, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:admin", "allow.everyone.if.no.acl.found=true"),
	}
	var conns []*raw.Conn
	for _, b := range brokers {
		raw.CreateTopic(t, b.Addr, name, 1)
		raw.Coordinated(t, b.Addr, name)
		conns = append(conns, raw.Dial(t, b.Addr))
	}
	restrict(t, conns[1])
	produce := &kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchOf(100)}}}}}
	fetch := &kmsg.FetchRequest{Version: 11, ReplicaID: -1, SessionEpoch: -1, MaxBytes: 200, Topics: []kmsg.FetchRequestTopic{
		{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1, PartitionMaxBytes: 200}}}}}
	for _, c := range conns {
		raw.Do[kmsg.Response](c, produce)
		if p := raw.Do[*kmsg.FetchResponse](c, fetch).Topics[0].Partitions[0]; len(p.RecordBatches) == 0 {
			t.Fatalf("nothing was produced or fetched: error %d", p.ErrorCode)
		}
	}
	for _, request := range []kmsg.Request{produce, fetch, &kmsg.HeartbeatRequest{Version: 4, Group: name, MemberID: "m"}} {
		before := []float64{cpuSeconds(brokers[0].PID()), cpuSeconds(brokers[1].PID())}
		for turn := range 2 * turns { // short turns expose both brokers to the same noise
			for range perTurn {
				raw.Do[kmsg.Response](conns[turn%2], request)
			}
		}
		micros := func(i int) float64 { return (cpuSeconds(brokers[i].PID()) - before[i]) * 1e6 / (turns * perTurn) }
		t.Logf("%-9s CPU per request: %.2f µs plain, %.2f µs with ACLs and quotas (%+.1f %%)",
			kmsg.NameForKey(request.Key()), micros(0), micros(1), 100*(micros(1)/micros(0)-1))
	}
}

// restrict sets quotas that are never reached, and creates literal and prefixed
// ACLs on 5,000 topics and 5,000 groups.
func restrict(t *testing.T, c *raw.Conn) {
	quotas := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}, {Type: "client-id"}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e9}, {Key: "consumer_byte_rate", Value: 1e9}, {Key: "request_percentage", Value: 1000}},
	}}}
	if code := raw.Do[*kmsg.AlterClientQuotasResponse](c, quotas).Entries[0].ErrorCode; code != 0 {
		t.Fatalf("setting quotas: error %d", code)
	}
	acls := &kmsg.CreateACLsRequest{Version: 3}
	for i := range 5000 {
		for _, resource := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup} {
			acls.Creations = append(acls.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: resource, ResourceName: fmt.Sprint("team-", i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral + kmsg.ACLResourcePatternType(i%2),
				Principal: "User:ANONYMOUS", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
	}
	for _, r := range raw.Do[*kmsg.CreateACLsResponse](c, acls).Results {
		if r.ErrorCode != 0 {
			t.Fatalf("creating ACLs: error %d", r.ErrorCode)
		}
	}
}
