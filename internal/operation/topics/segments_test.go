package topics

import (
	"strings"
	"testing"

	"barnabas/internal/config"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARetentionBelowTheSegmentSizeGetsAWarning(t *testing.T) {
	type pairs = map[string]string
	small := pairs{retentionBytes: "10485760"}
	rolling := pairs{config.RollByRetentionKey: "true"}
	segments := func(source kmsg.ConfigSource, bytes string) []kadm.Config {
		return []kadm.Config{{Key: "segment.bytes", Value: &bytes, Source: source}}
	}
	own := segments(kmsg.ConfigSourceDynamicTopicConfig, "4194304")
	const remedy = "barnabas configs set t segment.bytes=2MiB --bootstrap-server"

	for name, c := range map[string]struct {
		broker  pairs
		unknown bool
		change  ConfigChange
		want    string
	}{
		"default segments":     {change: ConfigChange{Set: small}, want: remedy},
		"a large retention":    {change: ConfigChange{Set: pairs{retentionBytes: "1073741824"}}},
		"unlimited":            {change: ConfigChange{Set: pairs{retentionBytes: "-1"}}},
		"the topic's segments": {change: ConfigChange{Current: own, Set: small}},
		"their removal":        {change: ConfigChange{Current: own, Set: small, Remove: []string{"segment.bytes"}}, want: remedy},
		"the broker's":         {broker: pairs{"log.segment.bytes": "4194304"}, change: ConfigChange{Set: small}},
		"the broker rolls":     {broker: rolling, change: ConfigChange{Set: small}},
		"but not this topic": {
			broker: rolling, change: ConfigChange{Set: pairs{retentionBytes: "10485760", "segment.ms": "604800000"}}, want: remedy,
		},
		"an unknown broker": {unknown: true, change: ConfigChange{Set: small}, want: "could not be read"},
		"which cannot roll this topic": {
			unknown: true, change: ConfigChange{Set: pairs{retentionBytes: "10485760", "segment.ms": "604800000"}}, want: "To keep it near the retention: " + remedy,
		},
		"what it passes on": {unknown: true, change: ConfigChange{Current: segments(kmsg.ConfigSourceStaticBrokerConfig, "4194304"), Set: small}},
	} {
		broker, err := config.NewBroker(c.broker)
		if err != nil {
			t.Fatal(err)
		}
		got := SegmentDefaults{broker: broker, known: !c.unknown}.Warning("t", c.change)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: warning = %q, want %q", name, got, c.want)
		}
	}
}

func TestAChangeThatEndsTheRollByRetentionIsChecked(t *testing.T) {
	for _, c := range []struct {
		retention, key string
		want           bool
	}{
		{"10485760", "segment.ms", true},
		{"10485760", "cleanup.policy", true},
		{"10485760", "retention.ms", false},
		{"-1", "segment.ms", false},
		{"-1", retentionBytes, true},
	} {
		change := ConfigChange{Current: []kadm.Config{{Key: retentionBytes, Value: &c.retention}}, Set: map[string]string{c.key: "1"}}
		if got := change.AffectsSegmentFit(); got != c.want {
			t.Errorf("a change of %s with retention.bytes=%s is checked = %v, want %v", c.key, c.retention, got, c.want)
		}
	}
}
