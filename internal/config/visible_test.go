package config

import (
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

func TestStreamsProtocolIsAcceptedWithZooKeeper(t *testing.T) {
	b, err := NewBroker(map[string]string{"zookeeper.connect": "zk:2181", rebalanceProtocols: "classic,consumer,streams"})
	if err != nil || !b.Consumers() || !b.Streams() {
		t.Fatalf("NewBroker with the consumer and streams protocols: error = %v, want none and both enabled", err)
	}
}
