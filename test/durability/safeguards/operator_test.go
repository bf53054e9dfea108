//go:build interop

package safeguards

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

// moveFiles moves the files of some segments to another directory.
func moveFiles(t *testing.T, segments []string, to string) {
	for _, segment := range segments {
		files, err := filepath.Glob(strings.TrimSuffix(segment, "log") + "*")
		must(t, err)
		real.Run(t, time.Minute, exec.Command("mv", append(files, to)...))
	}
}

// baseOf returns the base offset of a segment file.
func baseOf(t *testing.T, segment string) (base int) {
	_, err := fmt.Sscanf(filepath.Base(segment), "%020d.log", &base)
	must(t, err)
	return base
}

// wantValues reads a topic that fill has written, and expects its records from an offset on.
func (c *cluster) wantValues(topic string, from int) {
	c.t.Helper()
	next := from
	for _, r := range c.readCommitted(topic) {
		if string(r.Value) == "last" { // of an earlier read
			continue
		} else if !strings.HasPrefix(string(r.Value), fmt.Sprintf("value-%03d", next)) {
			c.t.Fatalf("%s: offset %d has %.9s, want record %d", topic, r.Offset, r.Value, next)
		}
		next++
	}
	if next != filled {
		c.t.Fatalf("%s: read up to record %d of %d", topic, next, filled)
	}
}

func TestOldSegmentsThatArePutBackAreServedAgain(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	b, away := c.brokers[2], map[string]string{}
	for topic, policy := range map[string]string{"orders": "delete", "table": "compact"} {
		c.fill(topic, []int32{2}, "retention.ms=-1", "cleanup.policy="+policy, "min.compaction.lag.ms=3600000")
		away[topic] = t.TempDir()
	}
	b.Stop()
	for topic, dir := range away {
		moveFiles(t, c.segments(2, topic)[:5], dir)
	}
	for range 2 { // the second start reads the checkpoints of the first
		b.Restart(t)
		for topic := range away {
			c.wantValues(topic, baseOf(t, c.firstNonEmpty(2, topic)))
		}
		b.Stop()
	}
	for topic, dir := range away {
		real.Run(t, time.Minute, exec.Command("sh", "-c", `cp "$0"/* "$1"`, dir, filepath.Join(b.Dir, topic+"-0")))
	}
	b.Restart(t)
	for topic := range away {
		c.wantValues(topic, 0)
	}
}

// firstNonEmpty skips the placeholders of missing segments.
func (c *cluster) firstNonEmpty(broker int, topic string) string {
	for _, file := range c.segments(broker, topic) {
		if info, err := os.Stat(file); err == nil && info.Size() > 0 {
			return file
		}
	}
	c.t.Fatalf("%s has no records on broker %d", topic, broker)
	return ""
}

func TestACopyWithNewFileTimesHidesNoMissingSegment(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.fill("table", []int32{2, 3}, "cleanup.policy=compact", "min.compaction.lag.ms=3600000")
	c.brokers[3].Stop()
	b := c.brokers[2]
	b.Stop() // the last in the ISR, so it leads again
	c.removeSegments(2, "table", 3, 4)
	real.Run(t, time.Minute, exec.Command("sh", "-c", `mv "$0" "$1" && cp -r "$1" "$0"`, b.Dir, filepath.Join(t.TempDir(), "old")))
	b.Restart(t)
	c.untilWhy("table", "are missing on broker 2")
	c.reassign("table", 2)
	c.brokers[3].Restart(t)
	real.Until(t, time.Minute, "the reassignment ends", func() bool { return len(c.segments(3, "table")) == 0 })
	c.wantValues("table", 0)
}

func TestALogIsServedWithoutTheSegmentsThatWereRemovedOnEveryReplica(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.fill("orders", []int32{2, 3})
	c.fill("table", []int32{2}, "cleanup.policy=compact", "min.compaction.lag.ms=3600000")
	c.brokers[3].Stop()
	c.brokers[2].Stop()
	c.removeSegments(2, "orders", 0, 5)
	c.removeSegments(3, "orders", 0, 5)
	c.removeSegments(2, "table", 0, 5)
	first := baseOf(t, c.segments(2, "orders")[0])
	c.brokers[2].Restart(t)
	c.brokers[3].Restart(t)
	for _, topic := range []string{"orders", "table"} {
		untilLogged(t, c.brokers[2], "level=WARN", "no replica has the oldest segments", topic+"-0")
		c.wantValues(topic, first)
	}
	load.UntilInSync(t, c.admin, "orders", 1, 2)
}

func TestOffsetsAreServedFromALogWhoseOldSegmentsWereRemovedUnderKafka(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, "inter.broker.protocol.version=3.9")
	kafka := real.Kafka(t, "3.9.1", 2, c.zookeeper, "log.cleaner.backoff.ms=100", "offsets.topic.num.partitions=1")
	c.createTopic("orders", []int32{1})
	c.createTopic("__consumer_offsets", []int32{2}, "cleanup.policy=compact", "segment.bytes=1024", "min.cleanable.dirty.ratio=0", "min.compaction.lag.ms=3600000")
	admin, dir := kadm.NewClient(c.client()), filepath.Join(kafka.Dir, "__consumer_offsets-0")
	commit := func(from, to int) {
		for i := from; i < to; i++ {
			var offsets kadm.Offsets
			offsets.AddOffset("orders", 0, int64(i), -1)
			must(t, admin.CommitAllOffsets(deadline(t), fmt.Sprint("group", i%3), offsets))
		}
	}
	commit(0, 40)
	kafka.Stop()
	segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
	must(t, err)
	moveFiles(t, segments[:2], t.TempDir())
	kafka.Restart(t)
	barnabas(t, "configs", "--bootstrap-server", c.addr, "--alter", "--topic", "__consumer_offsets", "--delete-config", "min.compaction.lag.ms")
	commit(40, 60)
	real.Until(t, time.Minute, "Kafka compacts", func() bool {
		data, _ := os.ReadFile(filepath.Join(kafka.Dir, "cleaner-offset-checkpoint"))
		return strings.Contains(string(data), "__consumer_offsets 0 ")
	})
	kafka.Stop()
	barnabas(t, "check-log", "--log-dirs", dir)

	real.Barnabas(t, 2, "zookeeper.connect="+c.zookeeper, "log.dirs="+kafka.Dir, "inter.broker.protocol.version=3.9")
	c.untilISR("__consumer_offsets", 2, 1)
	c.wantCommitted("group2", "orders", 59)
}

func TestSegmentsThatExpiredDuringARollbackAreNoDamage(t *testing.T) {
	t.Parallel()
	for _, commit := range real.Releases {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			_, release := real.ReleaseAt(t, commit)
			c := startCluster(t, 1)
			c.fill("idle", []int32{1})
			c.fill("orders", []int32{1})
			b := c.brokers[1]
			retain := func(ms string) {
				barnabas(t, "configs", "--bootstrap-server", c.addr, "--alter", "--topic", "idle", "--add-config", "retention.ms="+ms)
			}
			b.Stop()
			b.RestartAs(t, release)
			retain("1")
			real.Until(t, time.Minute, "the topic expires", func() bool { return len(c.logBytes(1, "idle")) == 0 })
			retain("-1")
			b.Kill()
			b.RestartAs(t, real.Binary(t))
			c.produce(c.client(kgo.DefaultProduceTopic("idle")), kgo.StringRecord("new"))
			if records := c.readCommitted("idle"); len(records) != 1 || records[0].Offset != filled {
				t.Errorf("the topic has %v", describe(records))
			}
			c.wantValues("orders", 0)
			barnabas(t, "status", "--bootstrap-server", c.addr)
		})
	}
}

func TestCheckLogSaysWhatABrokerWillDo(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.fill("orders", []int32{1})
	b := c.brokers[1]
	b.Stop()
	barnabas(t, "check-log", "--log-dirs", b.Dir)
	segments, away := c.segments(1, "orders"), t.TempDir()
	moveFiles(t, segments[2:3], away)
	rejected(t, filepath.Base(segments[2])+": it is missing; a broker copies it from another replica", "check-log", "--log-dirs", b.Dir)

	data, err := os.ReadFile(filepath.Join(away, filepath.Base(segments[2])))
	must(t, err)
	must(t, os.WriteFile(segments[2], data, 0o644))
	must(t, os.WriteFile(filepath.Join(b.Dir, "orders-0", "00000000000000000001.log"), data, 0o644))
	rejected(t, "overlaps a listed segment; a broker quarantines it", "check-log", "--log-dirs", b.Dir)
	b.Restart(t)
	c.wantValues("orders", 0)
	b.Stop()
	if out := barnabas(t, "check-log", "--log-dirs", b.Dir); !strings.Contains(out, "00000000000000000001.log.0.held.cut: (note) quarantined") {
		t.Errorf("the quarantined file is not listed:\n%s", out)
	}
}

func TestANewReplicaDoesNotMakeALossOfOldSegmentsFinal(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.fill("orders", []int32{2}, "retention.ms=-1")
	b, away := c.brokers[2], t.TempDir()
	b.Stop()
	moveFiles(t, c.segments(2, "orders")[:5], away)
	b.Restart(t)
	c.reassign("orders", 2, 3)
	c.untilISR("orders", 2, 2)
	b.Stop()
	c.untilISR("orders", 3, 1)
	real.Run(t, time.Minute, exec.Command("sh", "-c", `cp "$0"/* "$1"`, away, filepath.Join(b.Dir, "orders-0")))
	want := c.logBytes(2, "orders")
	b.Restart(t)
	c.untilLogIs(want, "orders", 2, 3)
	c.wantValues("orders", 0)
}
