package replica

import (
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// While the inter-broker protocol is raised across 2.8, controllers with and without topic ids take turns.
func TestAFollowerUsesATopicIDOnlyWhileTheControllerSendsIt(t *testing.T) {
	leader := newScripted(t)
	m := following(t, leader, config.LatestIBP)
	tp := wire.TopicPartition{Topic: "t"}
	if _, err := m.o.Storage.Create(tp, leader.id, nil); err != nil { // as after a restart
		t.Fatal(err)
	}

	for _, step := range []struct {
		epoch  int32
		withID bool
	}{{1, false}, {1, true}, {1, false}, {2, true}, {3, false}} {
		topic := kmsg.LeaderAndISRRequestTopicState{Topic: "t"}
		topic.PartitionStates = append(topic.PartitionStates, state(0, 2, step.epoch, 2, 1))
		request := &kmsg.LeaderAndISRRequest{Version: 4, BrokerEpoch: -1}
		want := int16(12)
		if step.withID {
			topic.TopicID = leader.id
			request.Version = 7
			want = config.LatestIBP.Fetch()
		}
		request.TopicStates = append(request.TopicStates, topic)
		t.Logf("%+v: waiting for Fetch v%d", step, want)

		leader.change(func() {
			leader.epoch = step.epoch
			leader.requests = nil
		})
		m.ApplyLeaderAndISR(request)
		leader.untilFetches(func(r *kmsg.FetchRequest) bool { return r.Version == want })
		leader.append(step.epoch, "record")
		leader.untilCopied(m, 0)
	}

	if got := m.Partition(tp).Log().TopicID(); got != leader.id {
		t.Errorf("topic id of the log = %s, want %s", got, leader.id)
	}
}
