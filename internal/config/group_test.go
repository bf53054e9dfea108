package config

import (
	"strings"
	"testing"
	"time"
)

func TestGroupOverridesAreValidated(t *testing.T) {
	b, err := NewBroker(nil)
	if err != nil {
		t.Fatal(err)
	}
	for setting, want := range map[string]string{
		"share.auto.offset.reset=by_duration:P1DT2H0.5S": "",
		"share.auto.offset.reset=by_duration:PT":         "must be either",
		"share.auto.offset.reset=by_duration:-PT1H":      "must be either",
		"share.auto.offset.reset=none":                   "must be either",
		"share.delivery.count.limit=11":                  "range 2 to 10",
		"share.partition.max.record.locks=4001":          "range 100 to 4000",
		"share.record.lock.duration.ms=1000":             "range 15000 to 60000",
		"consumer.session.timeout.ms=60000":              "",
		"consumer.heartbeat.interval.ms=1":               "range 5000 to 15000",
		"share.redelivery.backoff.ms=300001":             "less than or equal",
		"errors.deadletterqueue.topic.name=orders":       "must start with 'dlq.'",
		"errors.deadletterqueue.topic.name=__x":          "must not start with '__'",
		"streams.num.standby.replicas=2":                 "",
		"streams.num.standby.replicas=3":                 "less than or equal to 2",
		"streams.task.offset.interval.ms=1":              "greater than or equal to 15000",
		"streams.session.timeout.ms=1000":                "range 45000 to 60000",
		"streams.initial.rebalance.delay.ms=0":           "",
		"streams.assignor.name=balanced":                 "must be one of: sticky",
		"consumer.assignment.interval.ms=15001":          "range 0 to 15000",
		"retention.ms=1":                                 "Unknown group config name",
	} {
		key, value, _ := strings.Cut(setting, "=")
		_, err := b.Group(map[string]string{key: value})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("group override %s: error = %v, want %q", setting, err, want)
		}
	}
}

func TestInvalidStoredGroupOverrideLeavesTheOthersInEffect(t *testing.T) {
	b, _ := NewBroker(nil)
	g, err := b.Group(map[string]string{"share.delivery.count.limit": "99", "share.isolation.level": "x",
		"share.auto.offset.reset": "by_duration:PT1H30M", "errors.deadletterqueue.topic.name": "orders"})
	if err == nil || g.DeliveryLimit != 10 || g.ReadCommitted || g.Reset.Duration != 90*time.Minute || g.DeadLetterTopic != "orders" {
		t.Errorf("group config = %+v, %v; want an error, the default limit and isolation, a reset by 1h30m and the dead-letter topic orders", g, err)
	}
}

func TestDeadLetterTopicKeyNeedsShareGroups(t *testing.T) {
	for protocols, allowed := range map[string]bool{"classic,consumer": false, "classic,share": true} {
		b, _ := NewBroker(map[string]string{"zookeeper.connect": "zk:2181", rebalanceProtocols: protocols})
		if err := b.ValidateTopic(map[string]string{DeadLetterTopicKey: "true"}); (err == nil) != allowed {
			t.Errorf("dead-letter key with protocols %s: error = %v, want allowed: %t", protocols, err, allowed)
		}
	}
}

func TestAnInvalidPropertyThatAnEarlierReleaseIgnoredStopsNothing(t *testing.T) {
	r := check("group.streams.num.standby.replicas=many group.streams.session.timeout.ms=10000")
	if len(r.Errors) > 0 || len(r.Warnings) != 1 || r.Warnings[0].Key != "group.streams.num.standby.replicas" {
		t.Fatalf("errors %v, warnings %v", r.Errors, r.Warnings)
	}
	if g, _ := r.Config.Group(nil); g.Streams.Standbys != 0 || g.Streams.Session != 10*time.Second {
		t.Errorf("streams config = %+v, want no standbys and a session of 10s", g.Streams)
	}
}

func TestConflictingStreamsPropertiesGetAWarningAndTheDefault(t *testing.T) {
	for setting, warnings := range map[string]int{
		"group.streams.heartbeat.interval.ms=45000":                                      1,
		"group.streams.session.timeout.ms=3000":                                          1,
		"group.streams.heartbeat.interval.ms=4000 group.streams.session.timeout.ms=3000": 2,
		"group.streams.num.standby.replicas=3":                                           1,
	} {
		r := check(setting)
		if len(r.Errors) > 0 || len(r.Warnings) != warnings {
			t.Fatalf("%s: errors %v, warnings %v", setting, r.Errors, r.Warnings)
		}
		g, _ := r.Config.Group(nil)
		if s := g.Streams; s.Heartbeat != 5*time.Second || s.Session != 45*time.Second || s.Standbys != 0 {
			t.Errorf("%s: streams config = %+v, want a heartbeat of 5s, a session of 45s and no standbys", setting, s)
		}
	}
}
