package api

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Controlled handles the active controller's requests to this broker, whether they
// arrive over the network or from the local controller.
type Controlled interface {
	LeaderAndISR(context.Context, *kmsg.LeaderAndISRRequest) (*kmsg.LeaderAndISRResponse, error)
	UpdateMetadata(context.Context, *kmsg.UpdateMetadataRequest) (*kmsg.UpdateMetadataResponse, error)
	StopReplica(context.Context, *kmsg.StopReplicaRequest) (*kmsg.StopReplicaResponse, error)
}

// ControllerServices are the active controller's operations for other brokers and
// administrators (*controller.Controller).
type ControllerServices interface {
	ControlledShutdown(ctx context.Context, brokerID int32, epoch int64) ([]wire.TopicPartition, error)
	AlterPartition(context.Context, *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse
	AllocateProducerIDs(ctx context.Context, brokerID int32, epoch int64) (start int64, count int32, err error)
	ElectLeaders(context.Context, controller.ElectionType, []wire.TopicPartition) ([]controller.PartitionError, error)
	Reassign(context.Context, []controller.Reassignment) ([]controller.PartitionError, error)
	ListReassignments(context.Context, []wire.TopicPartition) ([]controller.OngoingReassignment, error)
}

// errNotDone closes the connection of a failed controller request, which the
// controller then resends.
var errNotDone = errors.New("controller request failed")

// serveControl responds to a controller request with the result of do.
func serveControl[Q kmsg.Request, R kmsg.Response](b *Broker, q *Request, in Q, do func(context.Context, Q) (R, error)) {
	b.background(q, func(ctx context.Context) {
		r, err := do(ctx, in)
		if err != nil {
			q.Fail(errors.Join(errNotDone, err))
			return
		}
		q.Reply(r)
	})
}

// byTopic groups per-partition results by topic, in order of first appearance.
type byTopic[P any] struct {
	at     map[string]int
	names  []string
	topics [][]P
}

func (g *byTopic[P]) add(topic string, p P) {
	if g.at == nil {
		g.at = map[string]int{}
	}
	i, ok := g.at[topic]
	if !ok {
		i = len(g.names)
		g.at[topic] = i
		g.names, g.topics = append(g.names, topic), append(g.topics, nil)
	}
	g.topics[i] = append(g.topics[i], p)
}

// timeoutOf converts a request's timeout; a negative one becomes zero.
func timeoutOf(millis int32) time.Duration { return time.Duration(max(millis, 0)) * time.Millisecond }
