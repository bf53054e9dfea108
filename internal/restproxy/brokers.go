package restproxy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// metadataAge bounds how long keys are hashed by the old count after partitions were added.
	metadataAge = time.Second
	// metadataTimeout ends a lookup that no broker responds to.
	metadataTimeout = 3 * time.Second
	// pipelineDepth is how many requests of one connection a Barnabas broker reads ahead. Kafka reads one.
	pipelineDepth = 64
)

// pipelines bounds the Produce requests that an account's client has for each leader. Those beyond wait
// here, where they can be given up. The client keeps the batches of a canceled request until its turn, and
// closes the connection under all the others if it has sent them.
type pipelines struct {
	byLeader sync.Map // from a broker's id to its semaphore.Semaphore
}

func (p *pipelines) of(leader int32) semaphore.Semaphore {
	slots, ok := p.byLeader.Load(leader)
	if !ok {
		slots, _ = p.byLeader.LoadOrStore(leader, semaphore.New(pipelineDepth))
	}
	return slots.(semaphore.Semaphore)
}

// brokers is the cluster as one request of an account sees it.
type brokers struct {
	client    *kgo.Client
	pipelines *pipelines
	wanted    context.Context // once it has ended, nothing more is sent
	progress  *progress
}

func (b brokers) describe(ctx context.Context, topic string, fresh bool) (kmsg.MetadataResponseTopic, error) {
	return askAny(ctx, b, func(ctx context.Context) (kmsg.MetadataResponseTopic, error) { return b.lookUp(ctx, topic, fresh) })
}

func (b brokers) newProducerID(ctx context.Context) (int64, error) {
	return askAny(ctx, b, func(ctx context.Context) (int64, error) {
		response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, b.client)
		if err != nil {
			return 0, err
		}
		return response.ProducerID, kerr.ErrorForCode(response.ErrorCode)
	})
}

// askAny returns the first result of a request that any broker serves. A frozen one would otherwise delay the requests to all topics.
func askAny[T any](ctx context.Context, b brokers, ask func(context.Context) (T, error)) (none T, err error) {
	if b.wanted.Err() != nil {
		return none, errAbandoned
	}
	return clientconn.Ask(ctx, b.client, func(ctx context.Context) (T, error) {
		// A lookup that is no longer needed goes on. Canceling it would close the connection under those of other requests.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), metadataTimeout)
		defer cancel()
		return ask(ctx)
	})
}

// lookUp asks one broker. Successive calls go to different ones.
func (b brokers) lookUp(ctx context.Context, topic string, fresh bool) (kmsg.MetadataResponseTopic, error) {
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: false}
	var response *kmsg.MetadataResponse
	var err error
	if fresh {
		response, err = request.RequestWith(ctx, b.client)
	} else {
		response, err = b.client.RequestCachedMetadata(ctx, request, metadataAge)
	}
	if err != nil {
		return kmsg.MetadataResponseTopic{}, err
	}

	// A Kafka broker that has not yet heard from the controller knows no broker, and calls every topic unknown.
	if len(response.Brokers) == 0 || len(response.Topics) != 1 {
		return kmsg.MetadataResponseTopic{}, errors.New("the broker has no metadata yet")
	}
	return response.Topics[0], nil
}

func (b brokers) produce(ctx context.Context, leader int32, request *kmsg.ProduceRequest) (*kmsg.ProduceResponse, error) {
	pipeline := b.pipelines.of(leader)
	select {
	case pipeline <- struct{}{}:
		defer pipeline.Release()
	case <-b.wanted.Done():
		return nil, errAbandoned
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	response, err := request.RequestWith(ctx, b.client.Broker(int(leader)))
	isFinal := func(p kmsg.ProduceResponseTopicPartition) bool { return p.ErrorCode == 0 || len(p.ErrorRecords) > 0 }
	if err == nil && len(response.Topics) == 1 && slices.ContainsFunc(response.Topics[0].Partitions, isFinal) {
		b.progress.acknowledge(response.ThrottleMillis > 0)
	}
	return response, err
}
