//go:build interop

package rejoin

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func keeperIn(t *testing.T, dir string) *real.ZooKeeperServer {
	return real.StartKeeperAt(t, "127.0.0.1", real.FreePort(t), func(cmd *exec.Cmd) *exec.Cmd {
		cmd.Args = append(cmd.Args, "--dir", dir)
		return cmd
	})
}

func copyDir(t *testing.T, to, from string) {
	fixture.Check(t, os.RemoveAll(to))
	fixture.Check(t, os.CopyFS(to, os.DirFS(from)))
}

// produceOne writes a month-old record with a new idempotent producer, and returns its offset.
func produceOne(t *testing.T, seeds []string, topic string, partition int32) int64 {
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.UnknownTopicRetries(-1), kgo.ProducerLinger(0))
	fixture.Check(t, err)
	defer client.Close()
	record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte("v"), Timestamp: time.Now().AddDate(0, -1, 0)}
	fixture.Check(t, client.ProduceSync(t.Context(), record).FirstErr())
	return record.Offset
}

// rebuild writes the topics that are in the log directories to a running ZooKeeper.
func rebuild(t *testing.T, connect string, logDirs []string, flags ...string) {
	args := []string{"rebuild-metadata", "--execute", "--override", "zookeeper.connect=" + connect, "--override", "log.dirs=" + logDirs[0]}
	for _, dir := range logDirs[1:] {
		args = append(args, "--with", dir)
	}
	real.Run(t, time.Minute, exec.Command(real.Binary(t), append(args, flags...)...))
}

func TestZooKeeperOlderThanTheLogs(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"restored", "rebuilt", "restored without the topic"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			dir, backup := t.TempDir(), t.TempDir()
			keeper := keeperIn(t, dir)
			c := newCluster(t, fixture.ZooKeeperAt(keeper.Addr))
			for id := 1; id <= 3; id++ {
				c.Add(id, fixture.With("log.retention.ms=-1"))
			}
			whileDown := func(f func()) {
				for id := 3; id >= 1; id-- {
					c.Node(id).Stop()
				}
				c.CloseSession()
				keeper.Stop()
				f()
				for id := 1; id <= 3; id++ {
					c.Node(id).Restart(t)
				}
			}
			backUp := func() { copyDir(t, backup, dir); keeper.Restart(t) }
			if how == "restored without the topic" {
				whileDown(backUp)
			}
			createTopic(c, 1, 2, 3)
			if how == "restored" {
				whileDown(backUp)
				untilInSync(c)
			}
			whileDown(func() { keeper.Restart(t) }) // raises the leader epoch
			untilInSync(c)
			produceOne(t, c.Seeds(), topic, 0)
			whileDown(func() {
				if how == "rebuilt" {
					emptyDisk(t, dir)
				} else {
					copyDir(t, dir, backup)
				}
				keeper.Restart(t)
				switch how {
				case "rebuilt":
					rebuild(t, keeper.Addr, c.Dirs())
				case "restored without the topic":
					rebuild(t, keeper.Addr, c.Dirs(), "--add-missing-topics")
				}
			})
			untilInSync(c)
			if offset := produceOne(t, c.Seeds(), topic, 0); offset != 1 {
				t.Errorf("the second record was acknowledged at offset %d", offset)
			}
			load.UntilEqual(t, c.Dirs(), topic, 1)
		})
	}
}

// Without topic ids, a higher epoch may be that of a deleted topic's log.
func TestLeftoverLogDoesNotReplaceTheISR(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "inter.broker.protocol.version=2.7")
	produceOne(t, c.Seeds(), topic, 0)
	stop(c, 3, 2, 1)
	fixture.Check(t, os.WriteFile(filepath.Join(c.Node(3).Dir, topic+"-0", "leader-epoch-checkpoint"), []byte("0\n1\n50 0\n"), 0o644))
	c.Node(3).Restart(t)
	if s, err := znode.DecodePartitionState(c.Znode(znode.StatePath(topic, 0))); err != nil || slices.Contains(s.ISR, 3) {
		t.Errorf("partition state = %+v, %v; want broker 3 outside the ISR", s, err)
	}
}

func TestRestoredKeeperDirLosesNoRecord(t *testing.T) {
	t.Parallel()
	dir, backup := t.TempDir(), t.TempDir()
	b := real.Barnabas(t, 1, "keeper.dir="+dir, "log.retention.check.interval.ms=20", "log.initial.task.delay.ms=0")
	seeds := []string{b.Addr}
	create := func(name string, partitions int, retentionMs string) {
		load.CreateTopic(t, load.NewAdmin(t, seeds), name, partitions, []int32{1}, map[string]*string{"retention.ms": &retentionMs})
	}
	create("old", 1, "-1")
	b.Stop()
	copyDir(t, backup, dir)
	b.Restart(t)
	produceOne(t, seeds, "old", 0)
	create("new", 2, "-1")
	produceOne(t, seeds, "new", 1)
	b.Stop()
	copyDir(t, dir, backup)
	b.Restart(t)

	if offset := produceOne(t, seeds, "old", 0); offset != 1 {
		t.Errorf("a new producer's record was taken for a duplicate of offset %d", offset)
	}
	create("new", 1, "1")
	for pass := 1; pass <= 2; pass++ { // the second starts after the first has visited every log
		produceOne(t, seeds, "new", 0)
		b.UntilRunning(time.Minute, "runs retention", func() bool { return strings.Count(b.Output(), "deleted segments") >= pass })
	}
	if _, err := os.Stat(filepath.Join(b.Dir, "new-1", "00000000000000000000.log")); err != nil {
		t.Errorf("the new topic's retention deleted the old one's records: %v", err)
	}
}
