package safeguards

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A log with one segment has no saved fingerprint, so only the other replicas show a wrong file.
func TestTheOnlySegmentOfAnotherPartitionIsReplaced(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	replicas := map[string][]int32{"source": {1, 2, 3}, "three": {1, 2, 3}, "two": {2, 1}, "later": {3, 2, 1}}
	for topic, ids := range replicas {
		c.createTopic(topic, ids)
	}
	c.brokers[3].Stop() // the records of "later" get another leader epoch
	c.brokers[3].Restart(t)
	want := map[string][]byte{}
	for topic := range replicas {
		client := c.client(kgo.DefaultProduceTopic(topic))
		for i := range 5 {
			c.produce(client, kgo.StringRecord(fmt.Sprint(topic, i)))
		}
		want[topic] = c.logBytes(2, topic)
	}
	c.brokers[1].Stop()
	for topic := range replicas {
		must(t, os.WriteFile(c.segments(1, topic)[0], want["source"], 0o644))
	}
	c.brokers[1].Restart(t)
	for topic := range replicas {
		c.produce(c.client(kgo.DefaultProduceTopic(topic)), kgo.StringRecord("new"))
		c.untilLogIs(c.logBytes(2, topic), topic, 1)
		records := c.readCommitted(topic)
		if len(records) != 6 || slices.ContainsFunc(records[:5], func(r *kgo.Record) bool { return string(r.Value) != fmt.Sprint(topic, r.Offset) }) {
			t.Errorf("%s has %v", topic, describe(records))
		}
	}
}
