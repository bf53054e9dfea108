package topics

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLimitsInAnotherUnitAreSuspect(t *testing.T) {
	for setting, want := range map[string]int{
		"retention.ms=7":             1,
		"log.retention.ms=604800":    1,
		"retention.bytes=100":        1,
		"retention.ms=600000":        0,
		"retention.ms=-1":            0,
		"retention.bytes=1073741824": 0,
		"segment.ms=7":               0,
	} {
		key, value, _ := strings.Cut(setting, "=")
		if got := SuspectUnits(map[string]string{key: value}); len(got) != want {
			t.Errorf("%s: suspect limits = %q, want %d of them", setting, got, want)
		}
	}
}

func TestOnlyChangesThatKeepFewerRecordsAreTightened(t *testing.T) {
	const own = kmsg.ConfigSourceDynamicTopicConfig
	overridden := func(key, value, fallback string) kadm.Config {
		return kadm.Config{Key: key, Value: &value, Source: own, Synonyms: []kadm.ConfigSynonym{
			{Key: key, Value: &value, Source: own},
			{Key: brokerPrefix + key, Value: &fallback, Source: kmsg.ConfigSourceDefaultConfig},
		}}
	}
	current := []kadm.Config{
		overridden(retentionMs, "-1", "1000"),
		overridden(retentionBytes, "50", "-1"),
		overridden(cleanupPolicy, "compact", "delete"),
	}
	// A key alone is removed.
	for setting, want := range map[string]int{
		"retention.ms=99999":            1,
		"retention.ms":                  1,
		"retention.bytes=49":            1,
		"retention.bytes=51":            0,
		"retention.bytes":               0,
		"cleanup.policy=compact,delete": 1,
		"cleanup.policy=compact":        0,
		"cleanup.policy":                1,
	} {
		change := ConfigChange{Current: current, Remove: []string{setting}}
		if key, value, ok := strings.Cut(setting, "="); ok {
			change = ConfigChange{Current: current, Set: map[string]string{key: value}}
		}
		if got := change.Tightened(); len(got) != want {
			t.Errorf("%s: tightened properties = %q, want %d of them", setting, got, want)
		}
	}
}
