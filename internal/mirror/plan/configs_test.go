package plan

import (
	"maps"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/mirror/state"
)

func TestATakeoverOnlyRaisesRetention(t *testing.T) {
	broker, err := config.NewBroker(nil)
	if err != nil {
		t.Fatal(err)
	}
	parse := func(text string) map[string]string {
		configs := map[string]string{}
		for pair := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(pair, "=")
			configs[key] = value
		}
		return configs
	}
	for _, c := range []struct{ here, source, want string }{
		{"retention.ms=-1", "retention.ms=5", ""},
		{"", "retention.ms=5 retention.bytes=5", ""},
		{"retention.ms=5 retention.bytes=5", "retention.ms=6", "retention.ms=6 retention.bytes=-1"},
		{"", "cleanup.policy=compact retention.ms=5", "retention.ms=-1"},
		{"cleanup.policy=compact", "cleanup.policy=compact", ""},
		{"cleanup.policy=compact", "cleanup.policy=delete retention.ms=5", "cleanup.policy=delete retention.ms=-1"},
		{"cleanup.policy=compact,delete", "retention.ms=5", "cleanup.policy=delete"},
		{"min.compaction.lag.ms=9", "delete.retention.ms=1 max.compaction.lag.ms=5", ""},
		{"delete.retention.ms=1", "delete.retention.ms=2 min.compaction.lag.ms=3", "delete.retention.ms=2 min.compaction.lag.ms=3"},
	} {
		here, _ := broker.Topic(parse(c.here))
		source, _ := broker.Topic(parse(c.source))
		if got := raisedCleanup(here, source); !maps.Equal(got, parse(c.want)) {
			t.Errorf("%q here and %q at the source: got %v, want %q", c.here, c.source, got, c.want)
		}
	}
}

func TestARejectedConfigTurnsOffOnlyTheCleanupThatItGoverns(t *testing.T) {
	broker, err := config.NewBroker(nil)
	if err != nil {
		t.Fatal(err)
	}
	for key, retention := range map[string]int64{
		"segment.bytes": 5, "retention.bytes": 5, "delete.retention.ms": 5, "retention.ms": -1, "cleanup.policy": -1,
	} {
		usable, rejected := UsableConfigs(broker, map[string]string{"retention.ms": "5", key: "invalid"})
		if topic, err := broker.Topic(usable); rejected == nil || err != nil || topic.RetentionMs != retention {
			t.Errorf("invalid %s: usable configs = %v, rejection = %v, error = %v; want a rejection and a retention of %d ms", key, usable, rejected, err, retention)
		}
		if want := map[string]string{"retention.bytes": "-1", "delete.retention.ms": never}[key]; want != "" && usable[key] != want {
			t.Errorf("usable value of %s = %q, want %q", key, usable[key], want)
		}
	}
}

func TestAnOverrideThatWasRemovedDuringADrillDoesNotReturn(t *testing.T) {
	broker, err := config.NewBroker(nil)
	if err != nil {
		t.Fatal(err)
	}
	old := map[string]string{"segment.ms": "5000"}
	copied := state.TopicNode{Created: 1, Configs: old}.Finish()
	standby, history := DecideConfigs(broker, state.TopicNode{ConfigHistory: copied.ConfigHistory}, old, nil)
	failback := state.TopicNode{ConfigHistory: InheritConfigs(state.ConfigHistory{}, history, EffectiveConfigs(broker, nil))}
	primary, _ := DecideConfigs(broker, failback, nil, standby)
	if len(primary) > 0 {
		t.Errorf("the primary gets %v", primary)
	}
}

func TestValidationIsCopiedOnlyFromBarnabasToBrokersThatSupportIt(t *testing.T) {
	const key = config.ValidateValuesKey
	validating := map[string]string{key: "true", "retention.ms": "1", "cleanup.policy": "delete"}
	for name, c := range map[string]struct {
		fromBarnabas bool
		copied       map[string]string
		older        []int32
		want         bool
	}{
		"from Confluent":          {},
		"from Barnabas":           {fromBarnabas: true, want: true},
		"beside a Kafka broker":   {fromBarnabas: true, older: []int32{3}},
		"once it has been copied": {fromBarnabas: true, older: []int32{3}, copied: validating, want: true},
	} {
		wanted, notes := SourceConfigs{Values: validating, FromBarnabas: c.fromBarnabas}.Translated()
		wanted, more := WithoutNewValidation(wanted, c.copied, c.older)
		if _, got := wanted[key]; got != c.want || got == (len(notes)+len(more) > 0) || wanted["retention.ms"] != "1" {
			t.Errorf("%s: configs = %v with the notes %q and %q; want %s copied = %t, or else a note", name, wanted, notes, more, key, c.want)
		}
	}
}
