//go:build interop

package security

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// BenchmarkProduceByGroup compares the broker's CPU time for a produce request of one small record,
// allowed by the user's own ACL or by a group's. The member has 200 groups, and the broker has 20,000
// ACLs, of which 50 for groups cover the topic. Each iteration is a round of both.
func BenchmarkProduceByGroup(b *testing.B) {
	const requests = 2000
	broker := startGroupBroker(b)
	broker.CreateTopic("by-user", 1)
	broker.CreateTopic("by-group", 1)

	group := func(i int) string { return fmt.Sprintf("7f3c1b9e-52aa-4d1c-9e0b-%012d", i) }
	allowWrite := func(principal, topic string) kmsg.CreateACLsRequestCreation {
		return kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: principal, Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
	}
	acls := []kmsg.CreateACLsRequestCreation{allowWrite("User:alice", "by-user")}
	for i := range 20_000 - 1 {
		topic := fmt.Sprint("topic-", i/50)
		if i < 50 {
			topic = "by-group"
		}
		acls = append(acls, allowWrite("Group:"+group(175+i), topic))
	}
	for some := range slices.Chunk(acls, 1000) {
		for _, r := range raw.Ask[*kmsg.CreateACLsResponse](b, broker.Bootstrap, &kmsg.CreateACLsRequest{Version: 1, Creations: some}).Results {
			if r.ErrorCode != 0 {
				b.Fatalf("creating an ACL = %v, want NONE", wire.Code(r.ErrorCode))
			}
		}
	}

	var groups []string
	for i := range 200 {
		groups = append(groups, group(i))
	}
	user, member := broker.member(b), broker.member(b, groups...)

	cpuTime := func() time.Duration {
		var ts unix.Timespec
		fixture.Check(b, unix.ClockGettime(int32(^broker.Node(1).PID()<<3|2), &ts)) // as clock_getcpuclockid(3)
		return time.Duration(ts.Nano())
	}
	perRequest := func(c *raw.Conn, topic string) float64 {
		request, before := oneRecord(topic), cpuTime()
		for range requests {
			if code := raw.Do[*kmsg.ProduceResponse](c, request).Topics[0].Partitions[0].ErrorCode; code != 0 {
				b.Fatalf("produce to %s = %v, want NONE", topic, wire.Code(code))
			}
		}
		return float64(cpuTime()-before) / requests
	}

	var byUser, byGroup, ratios []float64
	for b.Loop() {
		own, ofGroup := perRequest(user, "by-user"), perRequest(member, "by-group")
		byUser, byGroup, ratios = append(byUser, own), append(byGroup, ofGroup), append(ratios, ofGroup/own)
	}
	for unit, samples := range map[string][]float64{"user-cpu-ns": byUser, "group-cpu-ns": byGroup, "group/user": ratios} {
		slices.Sort(samples)
		b.ReportMetric(samples[len(samples)/2], unit)
	}
}
