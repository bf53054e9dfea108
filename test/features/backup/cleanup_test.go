//go:build interop

package backup

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//tier:release runs a cluster for a rarer case
func TestCopyOfACompactedTopicShrinks(t *testing.T) {
	c, b, root := single(t, "backup.max.lag.ms=1000", "backup.retention.ms=1000")
	c.Run("topics create --topic t --config cleanup.policy=compact --config segment.ms=1 --config min.cleanable.dirty.ratio=0")
	const superseded = 10_000 // bytes
	c.Produce("t", "a="+incompressible(superseded), "b=untouched")
	takeSnapshot(c.User)
	c.Produce("t", "a=current")
	takeSnapshot(c.User)
	c.Produce("t", "roll=1")
	real.Until(t, time.Minute, "a copy without the old value", func() bool {
		size := 0
		for _, file := range chunks(root) {
			data, _ := os.ReadFile(file) // it may have expired
			size += len(data)
		}
		return size > 0 && size < superseded/2
	})

	b.Stop() // or it would expire the snapshot during the restore
	fresh := fixture.Single(t, small()...)
	fresh.Run("restore --topic t --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root))
	fixture.Equal(t, fresh.Read("t", 0)[:2], "1:b=untouched", "2:a=current")
}

func incompressible(size int) (text string) {
	for len(text) < size {
		text += rand.Text()
	}
	return text
}

func TestTieredTopicIsRestoredWithoutItsRemoteStore(t *testing.T) {
	t.Parallel()
	tiering := func(root string) []string {
		return small("remote.log.storage.system.enable=true", "rsm.config.storage.root="+root,
			"remote.log.manager.task.interval.ms=100", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
	}
	// The backup's directory appears only when the first records have left the broker's disk.
	remote, root := t.TempDir(), filepath.Join(t.TempDir(), "later")
	old := fixture.Single(t, append(tiering(remote), secret, "backup.storage.root="+root)...)
	b := old.Node(1)
	old.Run("topics create --topic t --config remote.storage.enable=true --config local.retention.bytes=1 --config segment.bytes=100")
	for range 3 {
		old.Produce("t", "a=1")
	}
	old.Await("get-offsets --topic t --time earliest-local", "t:0:2")
	raw.Ask[kmsg.Response](t, b.Addr, &kmsg.OffsetCommitRequest{Group: "in-zookeeper", Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2}}},
	}})
	fixture.Check(t, os.Mkdir(root, 0o700))
	takeSnapshot(old.User)
	b.Kill()
	fixture.Check(t, os.RemoveAll(remote))

	unmounted := filepath.Join(t.TempDir(), "later")
	c := fixture.Single(t, tiering(unmounted)...)
	fixture.Contains(t, c.Output("restore --from "+fixture.PropertiesFile(t, secret, "backup.storage.root="+root)), "cannot be tiered now")
	c.Fails("restore resume-retention", "not tiering")
	fixture.Check(t, os.Mkdir(unmounted, 0o700))
	c.Run("restore resume-retention")
	c.Produce("t", "b=2")
	c.Await("get-offsets --topic t --time earliest-local", "t:0:3")
	fixture.Equal(t, c.Read("t", 0), "0:a=1", "1:a=1", "2:a=1", "3:b=2")
	fetched := raw.Ask[*kmsg.OffsetFetchResponse](t, c.Bootstrap, &kmsg.OffsetFetchRequest{
		Group: "in-zookeeper", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}},
	})
	if offset := fetched.Topics[0].Partitions[0].Offset; offset != 2 {
		t.Errorf("the offset in ZooKeeper is %d", offset)
	}
}
