package group

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/coordinator"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnAssignmentIntervalThatWasSetAppliesToASmallGroup(t *testing.T) {
	const members, key = 6, "consumer.assignment.interval.ms"
	for name, c := range map[string]struct {
		broker, group map[string]string
		targets       int32 // that are computed while the members join together
	}{
		"the default":                {targets: members},
		"the default, by the broker": {broker: map[string]string{"group." + key: "1000"}, targets: 1},
		"the default, by the group":  {group: map[string]string{key: "1000"}, targets: 1},
		"off for one group":          {broker: map[string]string{"group." + key: "1000"}, group: map[string]string{key: "0"}, targets: members},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, map[string]int32{"in": members})
			broker, err := config.NewBroker(c.broker)
			b.expect("error of the broker's config", err, nil)
			b.settings, err = broker.Group(c.group)
			b.expect("error of the group's config", err, nil)

			beat := func(member int, epoch int32) int32 {
				r := &kmsg.ConsumerGroupHeartbeatRequest{
					Group: "g", MemberID: fmt.Sprint("m", member), MemberEpoch: epoch, RebalanceTimeoutMillis: 60_000,
					SubscribedTopicNames: []string{"in"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
				}
				response := b.do(func(out *coordinator.Effects) {
					b.m.ConsumerHeartbeat(r, "c", "/h", TopicView{}, client("c"), b.now, out)
				}).(*kmsg.ConsumerGroupHeartbeatResponse)
				b.expect("error code", response.ErrorCode, int16(0))
				return response.MemberEpoch
			}

			first := beat(0, 0)
			last := first
			for member := 1; member < members; member++ {
				b.now = b.now.Add(joinPause)
				last = beat(member, 0)
			}
			b.expect("targets", last-first+1, c.targets)

			b.now = b.now.Add(time.Second)
			b.expect("epoch after the interval", beat(members-1, last), first+members-1)
		})
	}
}
