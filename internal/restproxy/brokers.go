package restproxy

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// metadataAge bounds how long keys are hashed by the old count after partitions were added.
	metadataAge = time.Second
	// metadataTimeout keeps a frozen broker from using up a request's time. The next attempt asks another.
	metadataTimeout = 3 * time.Second
)

// brokers is the cluster as one account sees it.
type brokers struct{ client *kgo.Client }

func (b brokers) describe(ctx context.Context, topic string, fresh bool) (kmsg.MetadataResponseTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()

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
	return request.RequestWith(ctx, b.client.Broker(int(leader)))
}
