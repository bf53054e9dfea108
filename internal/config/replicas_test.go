package config

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// nodeOf returns the config of a broker beside so many voters, or on an external ZooKeeper for 0.
func nodeOf(t *testing.T, voters int, properties map[string]string) *Broker {
	t.Helper()
	all := map[string]string{"zookeeper.connect": "localhost:2181"}
	if voters > 0 {
		var list []string
		for id := range voters {
			list = append(list, fmt.Sprintf("%d@localhost:%d", id, 9100+id))
		}
		all = map[string]string{
			"process.roles": "broker", "node.id": "9", controllerListeners: "CONTROLLER", quorumVoters: strings.Join(list, ","),
		}
	}
	maps.Copy(all, properties)

	b, err := NewBroker(all)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestThreeVotersReplicateNewTopics(t *testing.T) {
	const factor, ofOffsets = "default.replication.factor", "offsets.topic.replication.factor"
	for _, c := range []struct {
		voters     int
		properties map[string]string
		want       int
	}{
		{0, nil, 1},
		{2, nil, 1},
		{3, nil, 3},
		{5, map[string]string{ofOffsets: "5"}, 3},
		{3, map[string]string{ofOffsets: "2"}, 2},
		{3, map[string]string{factor: "1"}, 1},
	} {
		if got := nodeOf(t, c.voters, c.properties).Int(factor); got != c.want {
			t.Errorf("%d voters with %v: %s = %d, want %d", c.voters, c.properties, factor, got, c.want)
		}
	}
}

func TestMinISRFollowsTheReplicasUnlessSomethingSetsIt(t *testing.T) {
	one, other := map[string]string{minISRKey: "1"}, map[string]string{"retention.ms": "5"}
	for name, c := range map[string]struct {
		voters, replicas         int
		file, clusterWide, topic map[string]string
		want                     int32
	}{
		"three replicas":        {voters: 3, replicas: 3, want: 2},
		"five replicas":         {voters: 3, replicas: 5, want: 2},
		"another override":      {voters: 3, replicas: 3, topic: other, want: 2},
		"two replicas":          {voters: 3, replicas: 2, want: 1},
		"two voters":            {voters: 2, replicas: 3, want: 1},
		"an external ZooKeeper": {replicas: 3, want: 1},
		"set in the file":       {voters: 3, replicas: 3, file: one, want: 1},
		"set for the cluster":   {voters: 3, replicas: 3, clusterWide: one, want: 1},
		"set for the topic":     {voters: 3, replicas: 3, topic: one, want: 1},
	} {
		b, err := nodeOf(t, c.voters, c.file).With(nil, c.clusterWide)
		if err != nil {
			t.Fatal(err)
		}
		topic, err := b.Topic(c.topic)
		described := b.DescribeMinISR(b.DescribeTopic(c.topic, []string{minISRKey}), func() int { return c.replicas })[0]

		if got := topic.MinISR(c.replicas); got != c.want || *described.Value != fmt.Sprint(c.want) || err != nil {
			t.Errorf("%s: minimum ISR = %d, described as %s, error %v; want %d", name, got, *described.Value, err, c.want)
		}
		if topic.MinInsyncReplicas != 1 {
			t.Errorf("%s: the value for the controller = %d, want 1", name, topic.MinInsyncReplicas)
		}
	}
}

func TestOffsetsAreKeptOnlyOnTheEmbeddedZooKeeperWithoutARetention(t *testing.T) {
	const retention, most = "offsets.retention.minutes", "offsets.retention.keep.max"
	for _, c := range []struct {
		voters     int
		properties map[string]string
		want       int
	}{
		{3, nil, 100_000},
		{3, map[string]string{retention: "10080"}, 0},
		{3, map[string]string{retention: "60", most: "7"}, 7},
		{0, nil, 0},
	} {
		if got := nodeOf(t, c.voters, c.properties).Int(most); got != c.want {
			t.Errorf("%d voters with %v: %s = %d, want %d", c.voters, c.properties, most, got, c.want)
		}
	}
}
