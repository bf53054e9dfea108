package topics

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/configs"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Expiring returns the offsets below which retention may delete a topic's records after a change of its own
// configs and of the brokers' defaults. Only the limits that the change tightens count.
//
// The result is for a preview. Retention deletes whole segments, so it can keep more, and the offset for
// retention.bytes assumes records of equal size. The error comes with the partitions that are known.
func Expiring(ctx context.Context, k *kgo.Client, topic string, own configs.Change, defaults map[string]string) (below kadm.Offsets, incomplete error) {
	query := configs.Query{Keys: []string{cleanupPolicy, retentionMs, retentionBytes}, Synonyms: true}
	described := configs.DescribeMany(ctx, k, configs.Topics(topic), query)[0]
	if described.Err != nil {
		return nil, described.Err
	}

	change := ConfigChange{Current: configs.ForAdmin(described.Configs), Set: own.Set, Remove: own.Remove}.withDefaults(defaults)
	if !strings.Contains(change.after(cleanupPolicy), "delete") {
		return nil, nil
	}
	tightened := change.Tightened()
	gainsDeletion := !strings.Contains(valueOf(change.Current, cleanupPolicy), "delete")

	for _, key := range []string{retentionMs, retentionBytes} {
		if !gainsDeletion && !slices.Contains(tightened, key) {
			continue
		}
		find := firstWithinAge
		if key == retentionBytes {
			find = firstWithinSize
		}

		kept, err := find(ctx, k, topic, limit(change.resolve(ctx, k, key)))
		incomplete = cmp.Or(incomplete, err)
		kept.Each(func(o kadm.ListedOffset) {
			if o.Err == nil {
				below.AddOffset(topic, o.Partition, o.Offset, -1) // keeps the higher one
			}
		})
	}
	return below, incomplete
}

// withDefaults adds those of the brokers' new defaults that the topic will not override.
func (c ConfigChange) withDefaults(defaults map[string]string) ConfigChange {
	set := map[string]string{}
	for _, config := range c.Current {
		isOverridden := config.Source == kmsg.ConfigSourceDynamicTopicConfig && !slices.Contains(c.Remove, config.Key)
		if value, ok := c.Set[config.Key]; ok {
			set[config.Key] = value
		} else if value := defaults[brokerPrefix+config.Key]; value != "" && !isOverridden {
			set[config.Key] = value
		}
	}
	c.Set = set
	return c
}

// resolve returns the value that a config will have, or "" if the brokers do not tell.
func (c ConfigChange) resolve(ctx context.Context, k *kgo.Client, key string) string {
	value := c.after(key)
	if value == "" && key == retentionMs {
		return shortestDefaultRetention(ctx, k)
	}
	return value
}

// firstWithinAge returns each partition's first offset that is not older than ms, or else its end.
func firstWithinAge(ctx context.Context, k *kgo.Client, topic string, ms int64) (kadm.ListedOffsets, error) {
	kept, err := kadm.NewClient(k).ListOffsetsAfterMilli(ctx, max(time.Now().UnixMilli()-ms, 0), topic)
	return kept, cmp.Or(err, kept.Error())
}

// firstWithinSize estimates, for each partition of more than a size, the offset from which it has that size.
func firstWithinSize(ctx context.Context, k *kgo.Client, topic string, bytes int64) (kadm.ListedOffsets, error) {
	admin := kadm.NewClient(k)
	details, err := admin.ListTopicsWithInternal(ctx, topic)
	if err := cmp.Or(err, details.Error()); err != nil {
		return nil, err
	}
	starts, startsErr := admin.ListStartOffsets(ctx, topic)
	ends, endsErr := admin.ListEndOffsets(ctx, topic)
	incomplete := cmp.Or(startsErr, endsErr, starts.Error(), ends.Error())

	sizes := leaderSizes(ctx, k, details, []string{topic})
	kept := map[int32]kadm.ListedOffset{}
	for p, end := range ends[topic] {
		size, known := sizes[wire.TopicPartition{Topic: topic, Partition: p}]
		start, hasStart := starts.Lookup(topic, p)
		switch {
		case !hasStart || start.Err != nil || end.Err != nil: // incomplete says why
		case !known || size.bytes < 0:
			incomplete = cmp.Or(incomplete, fmt.Errorf("the leader of %s-%d does not report its size", topic, p))
		case size.bytes > bytes:
			records := end.Offset - start.Offset
			end.Offset -= int64(float64(records) * float64(bytes) / float64(size.bytes))
			kept[p] = end
		}
	}
	return kadm.ListedOffsets{topic: kept}, incomplete
}
