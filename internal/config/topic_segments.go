package config

import (
	"fmt"
	"slices"
)

// RollByRetentionKey is the broker property behind Topic.RollByRetention.
const RollByRetentionKey = "log.roll.by.retention.enable"

// The properties with which an operator chooses the size or the age of segments.
var (
	topicSegmentKeys  = []string{"segment.bytes", "segment.ms"}
	brokerSegmentKeys = []string{"log.segment.bytes", "log.roll.ms", "log.roll.hours"}
)

// SegmentDefaultKeys returns the broker properties that decide how a topic's segments fit its retention.
func SegmentDefaultKeys() []string {
	return append([]string{
		RollByRetentionKey, "log.cleanup.policy", "log.retention.bytes", "log.retention.ms", "log.retention.minutes",
		"log.retention.hours", "message.max.bytes",
	}, brokerSegmentKeys...)
}

// rollsByRetention decides Topic.RollByRetention for a topic with these overrides.
func (b *Broker) rollsByRetention(t *Topic, overrides map[string]string) bool {
	if !b.Bool(RollByRetentionKey) || !t.Delete || t.Compact || t.RemoteStorage {
		return false
	}

	// A value that equals the default is a choice too.
	overridden := func(key string) bool {
		_, ok := overrides[key]
		return ok
	}
	return !slices.ContainsFunc(topicSegmentKeys, overridden) && b.segmentKeySet() == ""
}

// MinEarlyRoll is the least size at which RollByRetention ends a segment. It keeps the many partitions
// with little traffic from multiplying their files.
const MinEarlyRoll = 8 << 20

// EarlyRollBytes returns the size at which RollByRetention ends a segment of a topic that has a retention.bytes.
func (t *Topic) EarlyRollBytes() int64 {
	const segmentsPerRetention = 4
	return max(t.RetentionBytes/segmentsPerRetention, MinEarlyRoll)
}

// segmentKeySet returns a configured property that chooses the segments of all topics, or "".
func (b *Broker) segmentKeySet() string {
	if i := slices.IndexFunc(brokerSegmentKeys, b.IsSet); i >= 0 {
		return brokerSegmentKeys[i]
	}
	return ""
}

// FittingSegmentBytes returns a segment.bytes of a quarter of retention.bytes, in whole MiB. It is never
// below max.message.bytes, because a batch must fit into a segment. ok is false unless the present
// segments are larger than both that and the retention.
func (t *Topic) FittingSegmentBytes() (bytes int64, ok bool) {
	const mib = 1 << 20
	largestBatch := (int64(t.MaxMessageBytes) + mib - 1) / mib
	bytes = max(t.RetentionBytes/4/mib, largestBatch, 1) * mib

	limited := t.Delete && t.RetentionBytes >= 0
	return bytes, limited && int64(t.SegmentBytes) > max(t.RetentionBytes, bytes)
}

// FittingSegments returns the name=value pairs, for barnabas configs set, that make a topic's segments
// smaller than its retention. It is empty if they are already.
func (t *Topic) FittingSegments() (pairs []string) {
	if bytes, ok := t.FittingSegmentBytes(); ok {
		pairs = append(pairs, fmt.Sprintf("segment.bytes=%dMiB", bytes>>20))
	}

	const shortestMs = 1000
	if t.Delete && t.RetentionMs >= 0 && t.SegmentMs > max(t.RetentionMs, shortestMs) {
		pairs = append(pairs, fmt.Sprintf("segment.ms=%d", max(t.RetentionMs/4, shortestMs)))
	}
	return pairs
}
