package client

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lateLoadTimeout bounds how long kgo's metadata update waits for a topic's configs.
const lateLoadTimeout = 2 * time.Second

// batchLimits keeps each topic's batches within its max.message.bytes, since kgo cannot split a
// batch that the broker rejects. kgo fixes a partition's limit for good, so a topic is read once.
type batchLimits struct {
	ctx           context.Context // the producer's
	kafka         *kgo.Client     // set before the first record
	configured    int32
	transactional bool
	compressed    bool
	byTopic       sync.Map // string to topicSettings
}

// topicSettings is what a producer derives from a topic's configs.
type topicSettings struct {
	batchBytes int32
	oldFormat  bool // its message format has no producer ids
}

func newBatchLimits(ctx context.Context, c *producerConfig) *batchLimits {
	return &batchLimits{
		ctx:           ctx,
		configured:    c.batchLimit(),
		transactional: c.transactionalID != "",
		compressed:    len(c.compression) > 0 && c.compression[0] != kgo.NoCompression(),
	}
}

// of is called by kgo when it learns of a partition, and with "" for the default. The topic is
// loaded by then, unless it or the brokers appeared only after topicGate had given up.
func (l *batchLimits) of(topic string) int32 {
	if topic == "" {
		return l.configured
	}
	settings, loaded := l.byTopic.Load(topic)
	if !loaded {
		ctx, cancel := context.WithTimeout(l.ctx, lateLoadTimeout)
		defer cancel()
		settings, _ = l.byTopic.LoadOrStore(topic, l.load(ctx, topic, true))
	}
	return settings.(topicSettings).batchBytes
}

// mayDescribeConfigs spares the broker's authorizer log a denial. A broker before 2.3 does not tell.
func mayDescribeConfigs(t *kmsg.MetadataResponseTopic) bool {
	return t.AuthorizedOperations <= 0 || t.AuthorizedOperations&(1<<kmsg.ACLOperationDescribeConfigs) != 0
}

// load reads a topic's settings. If that fails or is not allowed, batch.size applies.
func (l *batchLimits) load(ctx context.Context, topic string, allowed bool) topicSettings {
	settings := topicSettings{batchBytes: l.configured}
	if allowed {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: topic,
			ConfigNames:  []string{"max.message.bytes", "message.format.version"},
		}}
		resp, err := req.RequestWith(ctx, l.kafka)
		if err != nil || len(resp.Resources) != 1 || resp.Resources[0].ErrorCode != 0 {
			return settings // of tries once more
		}
		for _, config := range resp.Resources[0].Configs {
			switch {
			case config.Value == nil:
			case config.Name == "max.message.bytes":
				settings.batchBytes = l.within(*config.Value)
			case config.Name == "message.format.version":
				settings.oldFormat = strings.HasPrefix(*config.Value, "0.") && !strings.HasPrefix(*config.Value, "0.11")
			}
		}
	}
	stored, _ := l.byTopic.LoadOrStore(topic, settings)
	return stored.(topicSettings)
}

// within returns the batch limit for a value of max.message.bytes.
func (l *batchLimits) within(maxMessageBytes string) int32 {
	n, err := strconv.Atoi(maxMessageBytes)
	if err != nil {
		return l.configured
	}
	limit := int32(min(n, maxRecordBytes))
	if !l.transactional {
		return min(l.configured, limit)
	}
	// A transaction cannot send a large record alone, because a second client would fence the
	// first. So its batches must hold any record that the topic accepts, even once compressed.
	if l.compressed {
		return max(l.configured, limit)
	}
	return limit
}
