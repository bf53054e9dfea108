package inspect

import (
	"context"
	"errors"
	"fmt"

	"barnabas/internal/mirror/mirrorreq"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kgo"
)

// DescribeLinks returns all links of a cluster. Kafka has none.
func DescribeLinks(ctx context.Context, k *kgo.Client) ([]mirrorreq.LinkStatus, error) {
	links := []mirrorreq.LinkStatus{}
	err := command.CallController(ctx, k, mirrorreq.StatusCommand, mirrorreq.Request{}, &links)
	if errors.Is(err, command.ErrUnsupported) {
		err = nil
	}
	return links, err
}

// whyMirrored explains a topic that a link fills. A controller that does not respond is reported already.
func whyMirrored(ctx context.Context, controller *kgo.Broker, topic string) (reasons []string) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	var links []mirrorreq.LinkStatus
	_ = command.Call(ctx, controller.Request, mirrorreq.StatusCommand, mirrorreq.Request{}, &links)
	for _, l := range links {
		for _, t := range l.Topics {
			if t.Name != topic || t.State == state.Finished {
				continue
			}
			reasons = append(reasons, fmt.Sprintf("Topic %s is read-only: link %s copies it from %s (state: %s). "+
				"See barnabas mirror status.", topic, l.Name, l.Source, t.State))
			for _, p := range t.Partitions {
				if p.Problem != "" {
					reasons = append(reasons, fmt.Sprintf("Partition %d is not being copied: %s.", p.Partition, p.Problem))
				}
			}
		}
	}
	return reasons
}
