package group

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/coordinator"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// joinPause is the time between two members' joins. A thousand take two assignment intervals.
const joinPause = 2 * time.Millisecond

// growConsumers has members join a consumer group with three partitions each, until it is stable.
func growConsumers(t testing.TB, members int) *bench {
	b := newBench(t, map[string]int32{"in": int32(3 * members)})
	b.settings.ConsumerAssignmentInterval = time.Second
	requests := make([]*kmsg.ConsumerGroupHeartbeatRequest, members)
	beat := func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		response := b.do(func(out *coordinator.Effects) {
			b.m.ConsumerHeartbeat(r, "c", "/h", TopicView{}, client("c"), b.now, out)
		}).(*kmsg.ConsumerGroupHeartbeatResponse)
		r.MemberEpoch = response.MemberEpoch
		if response.Assignment != nil {
			r.Topics = r.Topics[:0]
			for _, t := range response.Assignment.Topics {
				r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
			}
		}
	}
	for i := range requests {
		requests[i] = &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: fmt.Sprint("m", i), RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{"in"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
		beat(requests[i])
		b.now = b.now.Add(joinPause)
	}
	for range 3 {
		b.now = b.now.Add(5 * time.Second)
		for _, r := range requests {
			beat(r)
		}
	}
	b.expect("state", b.m.groups["g"].consumer.state(), "Stable")
	for _, r := range requests {
		b.expect("partitions", len(r.Topics[0].Partitions), 3)
	}
	return b
}

// growStreams is the same for a streams group, with four active and two standby tasks for each member.
func growStreams(t testing.TB, members int) *bench {
	b := newBench(t, countingTopics(int32(2*members)))
	b.settings.Streams.AssignmentInterval = time.Second
	b.settings.Streams.Standbys = 1
	workers := make([]*worker, members)
	for i := range workers {
		workers[i] = &worker{id: fmt.Sprint("m", i), process: fmt.Sprint(i / 4)}
		workers[i].beat(b)
		b.now = b.now.Add(joinPause)
	}
	b.settle(workers...)
	b.checkComplete(workers)
	return b
}

var growing = map[string]func(testing.TB, int) *bench{"consumer": growConsumers, "streams": growStreams}

// The log shows each assignment, so its size stands for the work without depending on the machine.
func TestTenTimesTheMembersWriteAtMostTwentyTimesAsMuch(t *testing.T) {
	for kind, grow := range growing {
		size := func(members int) (bytes int) {
			for _, e := range grow(t, members).log {
				bytes += len(e.Key) + len(e.Value)
			}
			return bytes
		}
		if small, large := size(100), size(1000); large > 20*small {
			t.Errorf("%s: bytes written = %d for 100 members and %d for 1000, want at most 20 times as many", kind, small, large)
		}
	}
}

// BenchmarkGrowth is the time from the first join until a group is stable. That of 1,000 members
// must be at most twenty times that of 100.
func BenchmarkGrowth(b *testing.B) {
	for _, kind := range []string{"consumer", "streams"} {
		for _, members := range []int{100, 1000} {
			b.Run(fmt.Sprint(kind, "/", members), func(b *testing.B) {
				for b.Loop() {
					growing[kind](b, members)
				}
			})
		}
	}
}
