package safeguards

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fillCompacted writes a log in which every third record is superseded, and waits for the cleaners.
func (c *cluster) fillCompacted(topic string, replicas []int32) {
	c.createTopic(topic, replicas, "cleanup.policy=compact", "segment.bytes=1024", "min.cleanable.dirty.ratio=0")
	client := c.client(kgo.DefaultProduceTopic(topic))
	for i := range filled {
		key := fmt.Sprint(i)
		if i%3 == 0 {
			key = "again"
		}
		c.produce(client, kgo.KeyStringRecord(key, fmt.Sprintf("value-%03d-%080d", i, 0)))
	}
	for _, id := range replicas {
		real.Until(c.t, time.Minute, "the log is compacted", func() bool {
			log := c.logBytes(int(id), topic)
			return bytes.Contains(log, []byte("value-059")) && bytes.Contains(log, []byte("value-046")) && !bytes.Contains(log, []byte("value-045"))
		})
	}
}

// loseSegmentWithoutASign removes the segment with value-016, and the files that a Kafka broker lacks.
func (c *cluster) loseSegmentWithoutASign(broker int, topic string) {
	for i, file := range c.segments(broker, topic) {
		if data, _ := os.ReadFile(file); bytes.Contains(data, []byte("value-016")) {
			c.removeSegments(broker, topic, i, i+1)
		}
	}
	files, err := filepath.Glob(filepath.Join(c.brokers[broker].Dir, topic+"-0", ".barnabas_*"))
	must(c.t, err)
	for _, file := range files {
		must(c.t, os.Remove(file))
	}
}

func (c *cluster) hasValue(broker int, topic, value string) bool {
	return bytes.Contains(c.logBytes(broker, topic), []byte(value))
}

func TestAFollowerThatCopiesALostSegmentsGapRegainsTheRecords(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.fillCompacted("keys", []int32{2, 3})
	c.brokers[3].Stop()
	c.brokers[2].Stop()
	c.loseSegmentWithoutASign(2, "keys")
	c.brokers[2].Restart(t)
	c.reassign("keys", 2, 3, 1)
	c.untilISR("keys", 2, 2)
	if c.hasValue(1, "keys", "value-016") {
		t.Fatal("broker 1 has not copied the gap")
	}
	c.brokers[3].Restart(t)
	for id := 1; id <= 3; id++ {
		real.Until(t, time.Minute, fmt.Sprintf("broker %d has the lost records", id), func() bool { return c.hasValue(id, "keys", "value-016") })
	}
}

func TestRemovingAReplicaDoesNotDeleteTheOnlyRecordsOfAGapInDoubt(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "log.scrub.bytes.per.second=1") // no comparison ends in the background
	c.fillCompacted("keys", []int32{1, 2})
	c.brokers[2].Stop()
	c.loseSegmentWithoutASign(2, "keys")
	c.brokers[2].Restart(t)
	c.reassign("keys", 2)
	real.Until(t, time.Minute, "the reassignment ends", func() bool { return len(c.segments(1, "keys")) == 0 })
	if !c.hasValue(2, "keys", "value-016") {
		t.Error("the intact copy was deleted before the comparison")
	}
}

func TestReplacingAReplicaDoesNotDeleteTheOnlyRecordsOfAGapInDoubt(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.9", "2.6"} { // before 2.7, leaders write the ISR themselves
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			// No comparison ends in the background.
			replaceTheIntactReplica(t, startCluster(t, 3, "log.scrub.bytes.per.second=1", "inter.broker.protocol.version="+version))
		})
	}
}

func replaceTheIntactReplica(t *testing.T, c *cluster) {
	targets := map[string][]int32{"stays": {2, 3}, "goes": {3}}
	for topic := range targets {
		c.fillCompacted(topic, []int32{2, 1})
	}
	c.brokers[2].Stop()
	for topic := range targets {
		c.loseSegmentWithoutASign(2, topic)
	}
	c.brokers[2].Restart(t)
	for topic, target := range targets {
		c.untilISR(topic, 1, 2)
		barnabas(t, "leader-election", "--bootstrap-server", c.brokers[1].Addr, "--election-type", "preferred", "--topic", topic, "--partition", "0")
		c.untilISR(topic, 2, 2)
		c.reassign(topic, target...)
		real.Until(t, time.Minute, "the reassignment ends", func() bool { return len(c.segments(1, topic)) == 0 })
		if !c.hasValue(int(target[0]), topic, "value-016") {
			t.Errorf("%s: the intact copy was deleted before the comparison", topic)
		}
	}
}
