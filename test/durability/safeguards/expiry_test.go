//go:build interop

package safeguards

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// untilRetentionHasRun waits for a whole retention check of a broker, on a new topic.
func untilRetentionHasRun(c *fixture.Cluster, broker int, topic string) {
	c.CreateTopicOn(topic, []int32{int32(broker)}, "retention.ms=1")
	client := c.Client(kgo.DefaultProduceTopic(topic))
	for _, last := range []string{"last_offset=0", "last_offset=1"} {
		c.SendRecords(client, kgo.StringRecord("expires"))
		untilLogged(c.T(), c.Node(broker), "deleted segments", topic, last)
	}
}

func untilLogIsEmpty(c *fixture.Cluster, topic string, brokers ...int) {
	c.T().Helper()
	for _, id := range brokers {
		what := fmt.Sprintf("broker %d has expired all of %s", id, topic)
		real.Until(c.T(), time.Minute, what, func() bool { return len(logBytes(c, id, topic)) == 0 })
	}
}

func setConfig(c *fixture.Cluster, topic, name, value string) {
	change := []kadm.AlterConfig{{Name: name, Value: &value}}
	results, err := c.Admin().AlterTopicConfigs(c.Context(), change, topic)
	fixture.Check(c.T(), err)
	fixture.Check(c.T(), results[0].Err)
}

func TestAFollowerExpiresOnlyWhatItsLeaderHasExpired(t *testing.T) {
	t.Parallel()
	c, dir := startCluster(t, 2), filepath.Join(t.TempDir(), "data")
	c.Add(3, fixture.InDir(dir), fixture.With("log.retention.ms=1", "log.retention.bytes=1"))
	fill(c, "orders", []int32{2, 3, 1})
	untilRetentionHasRun(c, 3, "witness")
	c.Node(3).Stop()
	c.Add(3, fixture.InDir(dir))
	load.UntilInSync(t, c.SharedAdmin(), "orders", 1, 3)
	c.Node(2).Stop()
	c.AwaitISR("orders", 3, 2)
	if n := len(readCommitted(c, "orders")); n != filled {
		t.Fatalf("records read = %d, want %d", n, filled)
	}

	setConfig(c, "orders", "retention.ms", "1")
	untilLogIsEmpty(c, "orders", 3, 1) // with the follower's active segment
}

func TestAFollowerThatIsLowOnSpaceExpiresOnlyItsOwnRecords(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	if _, errOut, err := real.Try(t, time.Minute, exec.Command("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk)); err != nil {
		t.Skip("cannot mount a tmpfs: ", errOut)
	}
	t.Cleanup(func() { real.Run(t, time.Minute, exec.Command("umount", "-l", disk)) })
	c, dir, ballast := startCluster(t, 2), filepath.Join(disk, "data"), filepath.Join(disk, "ballast")
	c.Add(3, fixture.InDir(dir), fixture.With("log.retention.ms=1"))
	fill(c, "orders", []int32{2, 3, 1})
	want := logBytes(c, 1, "orders")
	fixture.Check(t, os.WriteFile(ballast, make([]byte, 40<<20), 0o600))
	untilLogIsEmpty(c, "orders", 3)

	c.Node(3).Stop()
	fixture.Check(t, os.Remove(ballast))
	c.Add(3, fixture.InDir(dir))
	load.UntilInSync(t, c.SharedAdmin(), "orders", 1, 3)
	c.Node(2).Stop()
	c.AwaitISR("orders", 3, 2)
	c.SendRecords(c.Client(), &kgo.Record{Topic: "orders", Value: []byte("broker 1 has fetched from broker 3")})
	untilRetentionHasRun(c, 1, "witness")
	if got := logBytes(c, 1, "orders"); len(got) <= len(want) || !slices.Equal(got[:len(want)], want) {
		t.Fatalf("the intact replica has %d bytes, and had %d", len(got), len(want))
	}

	// What the leader lacks already can still be deleted on the others.
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, filled/2, -1)
	deleted, err := c.Admin().DeleteRecords(c.Context(), offsets)
	fixture.Check(t, err)
	fixture.Check(t, deleted.Error())
	untilLogged(t, c.Node(1), "deleted segments", "orders-0", "log_start_offset=30")
	setConfig(c, "orders", "retention.bytes", "50") // the leader has more, in one segment
	untilLogged(t, c.Node(1), "deleted segments", "orders-0", "log_start_offset=60")
	real.Until(t, time.Minute, "the shared start offsets are removed", func() bool {
		_, err := os.Stat(filepath.Join(dir, ".barnabas_shared_starts"))
		return os.IsNotExist(err)
	})
}
