package config

import (
	"strings"
	"testing"
)

func segmentTestTopic(t *testing.T, broker, overrides string) *Topic {
	t.Helper()
	values := map[string]string{}
	for pair := range strings.FieldsSeq(overrides) {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	topic, _ := check(broker).Config.Topic(values) // a tiered topic resolves without a store too
	return topic
}

func TestRollByRetentionYieldsToEveryChoiceOfSegments(t *testing.T) {
	const on = RollByRetentionKey + "=true "
	for _, c := range []struct {
		broker, topic string
		want          bool
	}{
		{"", "retention.bytes=1", false},
		{on, "", true},
		{on, "retention.bytes=1 segment.jitter.ms=1", true},
		{on, "segment.bytes=1073741824", false},
		{on, "segment.ms=604800000", false},
		{on, "cleanup.policy=compact,delete", false},
		{on, "remote.storage.enable=true", false},
		{on + "log.cleanup.policy=compact", "", false},
		{on + "log.cleanup.policy=compact", "cleanup.policy=delete", true},
		{on + "log.segment.bytes=1073741824", "", false},
		{on + "log.roll.hours=168", "retention.bytes=1", false},
		{on + "log.roll.ms=1000", "", false},
	} {
		if got := segmentTestTopic(t, c.broker, c.topic).RollByRetention; got != c.want {
			t.Errorf("broker %q, topic %q: RollByRetention = %t, want %t", c.broker, c.topic, got, c.want)
		}
	}

	if reason := check(on + "log.roll.hours=1").Config.noEffect(RollByRetentionKey); !strings.Contains(reason, "log.roll.hours") {
		t.Errorf("the reason for no effect is %q, want it to name log.roll.hours", reason)
	}
}

func TestFittingSegmentsHoldTheLargestBatch(t *testing.T) {
	for overrides, want := range map[string]string{
		"":                           "",
		"retention.bytes=1073741824": "",
		"retention.bytes=314572800":  "segment.bytes=75MiB",
		"retention.bytes=0":          "segment.bytes=2MiB",
		"retention.ms=3600000":       "segment.ms=900000",
		"retention.ms=1":             "segment.ms=1000",

		"retention.bytes=1 segment.bytes=2097152":      "",
		"retention.bytes=1 max.message.bytes=20000000": "segment.bytes=20MiB",
		"retention.bytes=1 cleanup.policy=compact":     "",
	} {
		if got := strings.Join(segmentTestTopic(t, "", overrides).FittingSegments(), " "); got != want {
			t.Errorf("%q: FittingSegments = %q, want %q", overrides, got, want)
		}
	}
}
