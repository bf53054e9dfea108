package mirror

import (
	"context"
	"errors"
	"fmt"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var errBehindSource = errors.New("the topic is being mirrored or restored, and has not caught up; see barnabas mirror status")

// CheckCaughtUp fails unless the first partition of a topic that a link fills has all that its source is known
// to have. Any broker may call it. It asks the partition's leader, since only that one reads the source.
func (a *Agent) CheckCaughtUp(ctx context.Context, topic string) error {
	current := a.state()
	p := a.o.Broker.Metadata.Partition(topic, 0)
	if p == nil || p.Leader < 0 {
		return errBehindSource
	}

	var reports []plan.Report
	send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return a.o.Send(ctx, p.Leader, r) }
	request := reportRequest{Zxid: current.Zxid, LinkID: current.Topics[topic].LinkID, Topic: topic}
	if err := command.Call(ctx, send, reportCommand, request, &reports); err != nil {
		return fmt.Errorf("asking broker %d how far the topic is copied: %w", p.Leader, err)
	}

	for _, r := range reports {
		if r.Topic == topic && r.Partition == 0 && r.Copying && r.Lag == 0 && r.LagSeconds == 0 {
			return nil
		}
	}
	return errBehindSource
}
