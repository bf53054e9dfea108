package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/configs"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SegmentDefaults are a broker's properties that decide whether a topic's segments fit its retention.
type SegmentDefaults struct {
	broker *config.Broker
	known  bool // otherwise broker has Kafka's defaults
}

// AffectsSegmentFit reports whether a change can make a topic's segments exceed its retention.bytes.
func (c ConfigChange) AffectsSegmentFit() bool {
	changes := func(key string) bool {
		_, isSet := c.Set[key]
		return isSet || slices.Contains(c.Remove, key)
	}
	if changes(retentionBytes) || changes("segment.bytes") {
		return true
	}

	// These decide whether the broker rolls by retention, which matters only if the topic has a limit.
	limited := slices.ContainsFunc(c.Current, func(current kadm.Config) bool {
		return current.Key == retentionBytes && current.MaybeValue() != "-1"
	})
	return limited && (changes("segment.ms") || changes("cleanup.policy"))
}

// ReadSegmentDefaults asks the controller. If that fails, as for a user who may not describe brokers,
// Kafka's defaults stand in, and the warnings say so.
func ReadSegmentDefaults(ctx context.Context, k *kgo.Client) SegmentDefaults {
	if properties, err := describeSegmentDefaults(ctx, k); err == nil {
		if broker, err := config.NewBroker(properties); err == nil {
			return SegmentDefaults{broker: broker, known: true}
		}
	}
	broker, _ := config.NewBroker(nil) // the defaults are valid
	return SegmentDefaults{broker: broker}
}

// describeSegmentDefaults returns only the properties that are configured, since that has a meaning of its own.
func describeSegmentDefaults(ctx context.Context, k *kgo.Client) (map[string]string, error) {
	// A denial would show in the broker's log and counters, although the user's command has succeeded.
	if rights, err := acls.ClusterRights(ctx, k); err == nil && !rights.Has(acl.DescribeConfigs) {
		return nil, kerr.ClusterAuthorizationFailed
	}

	meta, err := kadm.NewClient(k).BrokerMetadata(ctx)
	if err != nil {
		return nil, err
	}
	described := configs.DescribeMany(ctx, k, configs.Brokers(meta.Controller), configs.Query{Keys: config.SegmentDefaultKeys()})[0]
	if described.Err != nil {
		return nil, described.Err
	}

	properties := map[string]string{}
	for _, c := range described.Configs {
		if c.Value != nil && !c.IsDefault && c.Source != kmsg.ConfigSourceDefaultConfig {
			properties[c.Name] = *c.Value
		}
	}
	return properties, nil
}

// Warning returns sentences for a topic whose retention.bytes will be below its segment.bytes, or "".
// They end with a command, whose cluster is --bootstrap-server HOST:PORT. Change.Current is empty for a new topic.
func (d SegmentDefaults) Warning(topic string, change ConfigChange) string {
	overrides := map[string]string{}
	for _, c := range change.Current {
		// Without the broker's properties, the topic's description still shows what it inherits.
		inherited := !d.known && c.Source != kmsg.ConfigSourceDefaultConfig
		isOverride := c.Source == kmsg.ConfigSourceDynamicTopicConfig
		if c.Value != nil && (isOverride || inherited) && !slices.Contains(change.Remove, c.Key) {
			overrides[c.Key] = *c.Value
		}
	}
	maps.Copy(overrides, change.Set)

	t, _ := d.broker.Topic(overrides) // the brokers reject what is invalid
	fitting, tooLarge := t.FittingSegmentBytes()
	if !tooLarge || t.RollByRetention || t.RemoteStorage {
		return ""
	}

	fact := fmt.Sprintf("retention.bytes of %s (%d) is below its segment.bytes (%d).", topic, t.RetentionBytes, t.SegmentBytes)
	remedy := fmt.Sprintf("barnabas configs set %s segment.bytes=%dMiB --bootstrap-server HOST:PORT", problem.Quote(topic), fitting>>20)

	// The remedy would turn the roll off for this topic, and with it the waits for transactions and the backup.
	choosesSegments := overrides["segment.bytes"] != "" || overrides["segment.ms"] != ""
	if !d.known && !t.Compact && !choosesSegments {
		return fmt.Sprintf("%s Nothing needs to change if the brokers have %s=true, as those from barnabas init do; their properties could not be read. "+
			"Only if they lack it does each partition grow beyond segment.bytes, and this keeps it near the retention: %s",
			fact, config.RollByRetentionKey, remedy)
	}
	return fmt.Sprintf("%s Retention deletes only whole segments, so each partition grows beyond segment.bytes. To keep it near the retention: %s", fact, remedy)
}
