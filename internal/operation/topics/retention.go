package topics

import (
	"barnabas/internal/operation/configs"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	cleanupPolicy  = "cleanup.policy"
	retentionMs    = "retention.ms"
	retentionBytes = "retention.bytes"
	// brokerPrefix turns these names into those of the brokers' defaults.
	brokerPrefix = "log."
)

// SuspectUnits returns a sentence for each retention limit, of a topic or of brokers, that is so
// small that it was probably meant in another unit.
func SuspectUnits(set map[string]string) (warnings []string) {
	for _, key := range slices.Sorted(maps.Keys(set)) {
		n := limit(set[key])
		switch strings.TrimPrefix(key, brokerPrefix) {
		case retentionMs:
			looksLikeSeconds := n < time.Hour.Milliseconds() && n%1000 != 0 // such as 86400
			if n < time.Minute.Milliseconds() || looksLikeSeconds {
				kept := time.Duration(n) * time.Millisecond
				warnings = append(warnings, fmt.Sprintf("%s is in milliseconds: %d deletes records after %v.", key, n, kept))
			}
		case retentionBytes:
			if n < 1<<20 {
				warnings = append(warnings, fmt.Sprintf("%s is in bytes: %d deletes all but the newest segments.", key, n))
			}
		}
	}
	return warnings
}

// ConfigChange sets and removes overrides.
type ConfigChange struct {
	Current []kadm.Config // all configs before the change, with their synonyms
	Set     map[string]string
	Remove  []string
}

// after returns the value that a config will have.
func (c ConfigChange) after(key string) string {
	if value, ok := c.Set[key]; ok {
		return value
	}
	for _, config := range c.Current {
		if config.Key != key || !slices.Contains(c.Remove, key) {
			continue
		}
		// The synonyms are in the order of their precedence.
		for _, s := range config.Synonyms {
			sameUnit := strings.HasSuffix(s.Key, key)
			if s.Source != config.Source && s.Value != nil && sameUnit {
				return *s.Value
			}
		}
		return ""
	}
	return valueOf(c.Current, key)
}

// Tightened returns the keys, of a topic or of brokers, with which the change may keep fewer records.
func (c ConfigChange) Tightened() (keys []string) {
	for _, key := range append(slices.Sorted(maps.Keys(c.Set)), c.Remove...) {
		before := valueOf(c.Current, key)
		after := c.after(key)
		gains := func(policy string) bool { return strings.Contains(after, policy) && !strings.Contains(before, policy) }
		switch strings.TrimPrefix(key, brokerPrefix) {
		case retentionMs, retentionBytes:
			// Brokers report no synonym for a default that comes from log.retention.hours.
			if after == "" || limit(after) < limit(before) {
				keys = append(keys, key)
			}
		case cleanupPolicy:
			if gains("delete") || gains("compact") {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// Endangering returns those of the tightened keys that may delete records that a topic has now.
// What cannot be looked up counts as endangered.
func Endangering(ctx context.Context, k *kgo.Client, topic string, change ConfigChange) []string {
	keys := change.Tightened()
	if len(keys) == 0 {
		return nil
	}
	admin := kadm.NewClient(k)
	details, err := admin.ListTopicsWithInternal(ctx, topic)
	if cmp.Or(err, details.Error()) != nil {
		return keys
	}
	set := details.TopicsSet()
	starts, ends, err := bounds(ctx, k, set)
	if err != nil {
		return keys
	}
	if !anyBelow(starts, ends) {
		return nil
	}
	harmless := func(key string) bool {
		value := change.resolve(ctx, k, key)
		switch {
		case key == cleanupPolicy:
			return false
		case !strings.Contains(change.after(cleanupPolicy), "delete"):
			return true
		case value == "":
			return false
		case key == retentionMs:
			kept, err := firstWithinAge(ctx, k, topic, limit(value))
			return err == nil && !anyBelow(starts, kept)
		}
		// The limit also counts remote bytes, which log directories do not show.
		return valueOf(change.Current, "remote.storage.enable") != "true" && allFit(ctx, admin, set, limit(value))
	}
	return slices.DeleteFunc(keys, harmless)
}

// shortestDefaultRetention returns the least retention.ms that a broker gives a topic without an
// override, or "" if a broker does not tell.
func shortestDefaultRetention(ctx context.Context, k *kgo.Client) string {
	brokers, err := operation.LiveBrokers(ctx, kadm.NewClient(k))
	if err != nil || len(brokers) == 0 {
		return ""
	}

	shortest := int64(math.MaxInt64)
	for _, broker := range configs.DescribeMany(ctx, k, configs.Brokers(brokers.NodeIDs()...), configs.Query{}) {
		ms, known := defaultRetention(broker.Values())
		if !known {
			return ""
		}
		shortest = min(shortest, ms)
	}
	return strconv.FormatInt(shortest, 10)
}

// defaultRetention reads a broker's three properties for the retention time, of which the finest that is set counts.
func defaultRetention(values map[string]string) (ms int64, known bool) {
	for _, property := range []struct {
		name string
		ms   int64
	}{{"log.retention.ms", 1}, {"log.retention.minutes", 60_000}, {"log.retention.hours", 3_600_000}} {
		if value := values[property.name]; value != "" {
			return min(limit(value), math.MaxInt64/property.ms) * property.ms, true
		}
	}
	return 0, false
}

// anyBelow reports whether a partition starts below its offset in others.
func anyBelow(starts, others kadm.ListedOffsets) (found bool) {
	starts.Each(func(start kadm.ListedOffset) {
		found = found || start.Offset < others[start.Topic][start.Partition].Offset
	})
	return found
}

// allFit reports whether every replica of the partitions is known to have at most this size.
func allFit(ctx context.Context, admin *kadm.Client, set kadm.TopicsSet, bytes int64) bool {
	brokers, err := admin.DescribeAllLogDirs(ctx, set)
	var sizes []int64
	for _, dirs := range brokers {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) { sizes = append(sizes, p.Size) })
	}
	return err == nil && len(sizes) > 0 && slices.Max(sizes) <= bytes
}

// limit parses a retention limit. A negative one is unlimited, and the brokers reject what is no number.
func limit(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return math.MaxInt64
	}
	return n
}

func valueOf(configs []kadm.Config, key string) string {
	for _, config := range configs {
		if config.Key == key {
			return config.MaybeValue()
		}
	}
	return ""
}
