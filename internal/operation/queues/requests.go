package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/operation/configs"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const retryPause = 100 * time.Millisecond

// retry repeats a step while a leader or a coordinator is not ready, until ctx ends.
func retry(ctx context.Context, step func() error) error {
	for {
		err := step()
		if rejection := rejectedShard(err); rejection != nil {
			return rejection
		}

		_, unreachable := errors.AsType[net.Error](err)
		_, partial := errors.AsType[*kadm.ShardErrors](err)
		transient := unreachable || partial || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err)
		if !transient || !pacing.Sleep(ctx, retryPause) {
			return err
		}
	}
}

// rejectedShard returns the error of a failed shard that no retry helps, or nil. kadm reports
// a denied lookup of a coordinator in the same way as a broker that is down.
func rejectedShard(err error) error {
	shards, ok := errors.AsType[*kadm.ShardErrors](err)
	if !ok {
		return nil
	}

	for _, shard := range shards.Errs {
		if code, ok := errors.AsType[*kerr.Error](shard.Err); ok && !code.Retriable {
			return shard.Err
		}
	}
	return nil
}

// failed says which step an error is of, or returns nil for none. A broker's code stays attached.
func failed(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}

	step := fmt.Sprintf(format, args...)
	err = cmp.Or(rejectedShard(err), err)
	code, hasCode := errors.AsType[*kerr.Error](err)
	if !hasCode {
		return fmt.Errorf("%s: %w", step, err)
	}
	cause := code.Description
	if described, ok := errors.AsType[*operation.BrokerError](err); ok {
		cause = described.Error()
	}
	return reject(code, "%s: %s", step, cause)
}

func reject(code *kerr.Error, format string, args ...any) error {
	return &operation.BrokerError{Code: code, Message: fmt.Sprintf(format, args...)}
}

func groupResource(name string) configs.Resource {
	return configs.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: name}
}

func topicResource(name string) configs.Resource {
	return configs.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: name}
}

// describeTopic fails with kerr.UnknownTopicOrPartition for a missing topic, and does not create it.
func describeTopic(ctx context.Context, k *kgo.Client, name string) (kadm.TopicDetail, error) {
	metadata, err := kadm.NewClient(k).Metadata(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	topic, ok := metadata.Topics[name]
	if !ok {
		return topic, kerr.UnknownTopicOrPartition
	}
	return topic, topic.Err
}
