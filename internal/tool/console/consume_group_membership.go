package console

import (
	"context"
	"time"

	"barnabas/internal/clientconn"

	"github.com/twmb/franz-go/pkg/kgo"
)

// rebalancePatience is how long a rebalance waits for the running job of --exec. The group then goes
// on without this member, and gives the job to another.
const rebalancePatience = time.Hour

// membership connects a member to the callbacks of its client, which send to the channels.
type membership struct {
	group string

	rebalances chan *rebalance
	failures   chan error    // of the attempts to join
	ended      chan struct{} // closed after the last commit
}

// rebalance is a callback of the client, which waits until handled is closed. The client cannot join
// again meanwhile, so no commit can carry a generation in which its partition belongs to another member.
type rebalance struct {
	assigns    bool // else it revokes
	partitions []int32
	handled    chan struct{}
}

func newMembership(group string) *membership {
	return &membership{group: group, rebalances: make(chan *rebalance), failures: make(chan error, 1), ended: make(chan struct{})}
}

// options name no topic, so that the client joins only once the topic and the group have been checked.
func (s *membership) options(topic string, runsJobs bool) []kgo.Opt {
	report := func(assigns bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			s.await(&rebalance{assigns, partitions[topic], make(chan struct{})})
		}
	}
	fetchNothing := func(context.Context, assignment) (assignment, error) { return assignment{}, nil }

	options := []kgo.Opt{clientconn.MemberRetries()}
	if runsJobs {
		options = append(options, kgo.RebalanceTimeout(rebalancePatience))
	}
	return append(options,
		kgo.ConsumerGroup(s.group), kgo.DisableAutoCommit(), kgo.AdjustFetchOffsetsFn(fetchNothing),
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer(), kgo.CooperativeStickyBalancer()),
		kgo.OnPartitionsAssigned(report(true)), kgo.OnPartitionsRevoked(report(false)), kgo.OnPartitionsLost(report(false)),
		kgo.WithHooks(s), kgo.HeartbeatInterval(time.Second),
		kgo.MetadataMaxAge(10*time.Second), // to find new partitions
	)
}

func (s *membership) await(r *rebalance) {
	select {
	case s.rebalances <- r:
	case <-s.ended:
	}
	select {
	case <-r.handled:
	case <-s.ended:
	}
}

// OnGroupManageError implements kgo.HookGroupManageError.
func (s *membership) OnGroupManageError(err error) {
	select {
	case s.failures <- err:
	default: // the client tries again, and a lasting error recurs
	}
}
