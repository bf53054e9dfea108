package client

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"barnabas/internal/config/delivery"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lateLoadTimeout bounds how long kgo's metadata update waits for a topic's configs.
const lateLoadTimeout = 2 * time.Second

// maxLargeBatch bounds a batch that exceeds batch.size and has several records.
const maxLargeBatch = 1 << 20

// batchLimits keeps each topic's batches within its max.message.bytes, since kgo cannot split a
// batch that the broker rejects. kgo fixes a partition's limit for good, so a topic is read once.
type batchLimits struct {
	ctx           context.Context // the producer's
	kafka         *kgo.Client     // set before the first record
	configured    int32
	transactional bool
	compressed    bool
	command       *delivery.Policy // may be nil
	byTopic       sync.Map         // string to topicSettings
}

// topicSettings is what a producer derives from a topic's configs.
type topicSettings struct {
	batchBytes int32
	largeBytes int32 // the limit of batches that exceed batch.size; 0 if the topic does not tell
	oldFormat  bool  // its message format has no producer ids
}

func newBatchLimits(ctx context.Context, c *producerConfig) *batchLimits {
	return &batchLimits{
		ctx:           ctx,
		command:       c.command,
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

func (l *batchLimits) loaded(topic string) (topicSettings, bool) {
	stored, _ := l.byTopic.Load(topic)
	settings, ok := stored.(topicSettings)
	return settings, ok
}

// largeOf is of for a sender's second client.
func (l *batchLimits) largeOf(topic string) int32 {
	settings, _ := l.loaded(topic)
	return max(settings.largeBytes, minBatchBytes)
}

// modestOf is of, but never above batch.size.
func (l *batchLimits) modestOf(topic string) int32 {
	if settings, loaded := l.loaded(topic); loaded {
		return min(l.configured, settings.batchBytes)
	}
	return l.configured
}

// alwaysLarge reports whether the batches of a sender's first client can exceed batch.size too.
func (l *batchLimits) alwaysLarge() bool { return l.command != nil && l.command.LargeBatches }

// mayDescribeConfigs spares the broker's authorizer log a denial. A broker before 2.3 does not tell.
func mayDescribeConfigs(t *kmsg.MetadataResponseTopic) bool {
	return t.AuthorizedOperations <= 0 || t.AuthorizedOperations&(1<<kmsg.ACLOperationDescribeConfigs) != 0
}

// load reads a topic's settings. If that fails or is not allowed, batch.size applies.
func (l *batchLimits) load(ctx context.Context, topic string, allowed bool) topicSettings {
	if settings, ok := l.loaded(topic); ok {
		return settings
	}

	settings := topicSettings{batchBytes: l.configured}
	if allowed {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: topic,
			ConfigNames:  []string{"max.message.bytes", "segment.bytes", "message.format.version"},
		}}
		resp, err := req.RequestWith(ctx, l.kafka)
		if err != nil || len(resp.Resources) != 1 || resp.Resources[0].ErrorCode != 0 {
			return settings // of tries once more
		}
		settings = l.settingsFrom(resp.Resources[0].Configs)
	}

	stored, _ := l.byTopic.LoadOrStore(topic, settings)
	return stored.(topicSettings)
}

func (l *batchLimits) settingsFrom(configs []kmsg.DescribeConfigsResponseResourceConfig) topicSettings {
	values := map[string]string{}
	for _, config := range configs {
		if config.Value != nil {
			values[config.Name] = *config.Value
		}
	}

	format := values["message.format.version"]
	settings := topicSettings{batchBytes: l.configured, oldFormat: strings.HasPrefix(format, "0.") && !strings.HasPrefix(format, "0.11")}
	limit, err := strconv.Atoi(values["max.message.bytes"])
	if err != nil {
		return settings
	}
	if l.command != nil {
		l.command.OnLimit(limit)
	}

	// A broker also rejects a batch that exceeds a segment.
	if segment, err := strconv.Atoi(values["segment.bytes"]); err == nil {
		limit = min(limit, segment)
	}
	settings.batchBytes = l.within(int32(min(limit, maxRecordBytes)))

	// A batch grows if the broker converts it, and by a little if the broker compresses random bytes.
	if !settings.oldFormat {
		large := int32(min(limit, maxLargeBatch))
		settings.largeBytes = large - large/64
	}
	if l.alwaysLarge() {
		settings.batchBytes = max(settings.batchBytes, settings.largeBytes)
	}
	return settings
}

// within returns the limit of the usual batches in a topic that accepts so many bytes.
func (l *batchLimits) within(limit int32) int32 {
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
