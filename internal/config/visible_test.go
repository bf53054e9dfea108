package config

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestFlushVisibleTopicsTakesListsAndExpressions(t *testing.T) {
	for _, text := range []string{"orders,payments", "orders, payments,", "orders|payments", "(orders|payments)", "[a-z,]{6,8}", `"orders payments"`} {
		b, err := NewBroker(map[string]string{visibleTopicsKey: text})
		if err != nil {
			t.Fatal(err)
		}
		if m := b.FlushVisibleTopics(); !m.MatchString("orders") || !m.MatchString("payments") || m.MatchString("orders-2") {
			t.Errorf("expression from %s = %s, want it to match orders and payments but not orders-2", text, m)
		}
	}
	for _, text := range []string{"*", "a,[b"} {
		if _, err := NewBroker(map[string]string{visibleTopicsKey: text}); err == nil || !strings.Contains(err.Error(), visibleTopicsKey) {
			t.Errorf("invalid expression %q: error = %v, want one that names %s", text, err, visibleTopicsKey)
		}
	}
}

func TestWhichTopicsAreFsynced(t *testing.T) {
	const all = "orders none __consumer_offsets"
	external := map[string]string{"zookeeper.connect": "zk:2181"}
	quorum := map[string]string{"process.roles": "broker", "node.id": "4", "controller.listener.names": "CONTROLLER",
		"controller.quorum.voters": "1@a:9093,2@b:9093,3@c:9093"}
	tests := []struct {
		name   string
		others map[string]string
		values []string // "unset" leaves the property out
		want   string
	}{
		{"single node", nil, []string{"unset", "", " ", `""`, ",", ".*"}, all},
		{"quorum", quorum, []string{"unset", ""}, all},
		{"external ZooKeeper", external, []string{"unset", ""}, ""},
		{"external ZooKeeper", external, []string{".*"}, all},
		{"turned off", nil, []string{"none"}, "none"},
		{"list", nil, []string{"orders,none", "none orders"}, "orders none"},
	}
	for _, test := range tests {
		for _, value := range test.values {
			static := map[string]string{}
			maps.Copy(static, test.others)
			if value != "unset" {
				static[visibleTopicsKey] = value
			}
			b, err := NewBroker(static)
			if err != nil {
				t.Fatal(err)
			}

			pattern := b.FlushVisibleTopics()
			fsynced := slices.DeleteFunc(strings.Fields(all), func(topic string) bool { return pattern == nil || !pattern.MatchString(topic) })
			if got := strings.Join(fsynced, " "); got != test.want {
				t.Errorf("%s, value %q: fsynced topics = %q, want %q", test.name, value, got, test.want)
			}
		}
	}
}

func TestStreamsProtocolIsAcceptedWithZooKeeper(t *testing.T) {
	b, err := NewBroker(map[string]string{"zookeeper.connect": "zk:2181", rebalanceProtocols: "classic,consumer,streams"})
	if err != nil || !b.Consumers() || !b.Streams() {
		t.Fatalf("NewBroker with the consumer and streams protocols: error = %v, want none and both enabled", err)
	}
}
