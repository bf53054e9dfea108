//go:build interop

package safeguards

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheOnlySegmentOfAnotherPartitionIsReplaced(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	replicas := map[string][]int32{"source": {1, 2, 3}, "three": {1, 2, 3}, "two": {2, 1}, "later": {3, 2, 1}}
	for topic, ids := range replicas {
		c.CreateTopicOn(topic, ids)
	}
	c.Node(3).Stop() // the records of "later" get another leader epoch
	c.Node(3).Restart(t)
	want := map[string][]byte{}
	for topic := range replicas {
		client := c.Client(kgo.DefaultProduceTopic(topic))
		for i := range 5 {
			c.SendRecords(client, kgo.StringRecord(fmt.Sprint(topic, i)))
		}
		want[topic] = logBytes(c, 2, topic)
	}
	c.Node(1).Stop()
	for topic := range replicas {
		fixture.Check(t, os.WriteFile(segmentsOf(c, 1, topic)[0], want["source"], 0o644))
	}
	c.Node(1).Restart(t)
	for topic := range replicas {
		c.SendRecords(c.Client(kgo.DefaultProduceTopic(topic)), kgo.StringRecord("new"))
		untilLogIs(c, logBytes(c, 2, topic), topic, 1)
		records := readCommitted(c, topic)
		if len(records) != 6 || slices.ContainsFunc(records[:5], func(r *kgo.Record) bool { return string(r.Value) != fmt.Sprint(topic, r.Offset) }) {
			t.Errorf("records of %s = %v, want 6, beginning with its own 5", topic, describe(records))
		}
	}
}

// The foreign file has records beyond the log's end, from the same idempotent producer.
func TestALongerSegmentOfAnotherPartitionDoesNotSpread(t *testing.T) {
	t.Parallel()
	for _, stopped := range [][]int{{2}, {2, 3}, {3, 2}} { // the last one to stop leads again
		t.Run(fmt.Sprint(stopped), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 4)
			c.CreateTopicOn("source", []int32{2})
			c.CreateTopicOn("orders", []int32{3, 2, 4})
			client := c.Client()
			write := func(topic string, from, to int) {
				for i := from; i < to; i++ {
					c.SendRecords(client, &kgo.Record{Topic: topic, Value: fmt.Append(nil, topic, i)})
				}
			}
			write("source", 0, 5)
			write("orders", 0, 3)
			if len(stopped) > 1 {
				stopped = append([]int{4}, stopped...)
			}
			for _, id := range stopped {
				c.Node(id).Stop()
			}
			fixture.Check(t, os.WriteFile(segmentsOf(c, 2, "orders")[0], logBytes(c, 2, "source"), 0o644))
			for _, id := range stopped {
				c.Node(id).Restart(t)
			}
			real.Until(t, time.Minute, "the segment is replaced", func() bool { return bytes.Contains(logBytes(c, 2, "orders"), []byte("orders2")) })
			c.Reassign("orders", 2)
			c.AwaitISR("orders", 2, 1)
			write("orders", 3, 6)
			var values string
			for _, r := range readCommitted(c, "orders") {
				values += string(r.Value) + " "
			}
			if values != "orders0 orders1 orders2 orders3 orders4 orders5 " {
				t.Errorf("values = %q, want orders0 to orders5", values)
			}
		})
	}
}
