package rejoin

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"barnabas/internal/znode"
	"barnabas/test/load"
	"barnabas/test/real"
)

func TestFullLeaderHandsOverUnderAKafkaController(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	if _, errOut, err := real.Try(t, time.Minute, exec.Command("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk)); err != nil {
		t.Skip("cannot mount a tmpfs: ", errOut)
	}
	t.Cleanup(func() { must(t, exec.Command("umount", disk).Run()) })
	connect := startKeeper(t)
	c := newCluster(t, connect)
	kafka := real.Kafka(t, "3.9.1", 2, connect, "auto.leader.rebalance.enable=false", "zookeeper.session.timeout.ms=30000")
	c.controller()
	c.add(1, connect, "log.dirs="+disk, "zookeeper.session.timeout.ms=30000")
	c.add(3, connect, "zookeeper.session.timeout.ms=30000")
	c.dirs = []string{disk, kafka.Dir, c.brokers[3].Dir}
	c.createTopic(1, 2, 3)
	l := load.Start(t, topic, 1, c.seeds)
	l.More(100)

	ballast := filepath.Join(disk, "ballast")
	must(t, os.WriteFile(ballast, make([]byte, 50<<20), 0o644))
	c.untilState("another replica leads", func(s znode.PartitionState) bool { return s.Leader > 1 && !slices.Contains(s.ISR, 1) })
	l.More(100)
	must(t, os.Remove(ballast))
	c.verify(l)
}
