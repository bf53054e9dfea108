//go:build interop

package backup

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// upgrading is a cluster that begins as the previous release.
type upgrading struct {
	*fixture.Cluster
	root   string
	values []string // of each partition of topic t, as Read returns them
}

func (c *upgrading) restart(n *fixture.Node, binary string) {
	n.Stop()
	n.Binary = binary
	c.Start(n)
}

func (c *upgrading) controller() (n *fixture.Node) {
	c.Eventually(func() error {
		metadata, err := c.SharedAdmin().BrokerMetadata(c.Context())
		if err != nil || metadata.Controller < 1 {
			return fmt.Errorf("no controller: %v", err)
		}
		n = c.Node(int(metadata.Controller))
		return nil
	})
	return n
}

// backUp writes a value to each partition of t, and reports whether the store has it in clear.
func (c *upgrading) backUp(t *testing.T, value string) (inClear bool) {
	k := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer k.Close()
	for p := range int32(3) {
		c.Send(k, "t", p, "a="+value)
	}
	c.values = append(c.values, fmt.Sprint(len(c.values), ":a=", value))
	c.Await("backup now", "complete up to")
	return len(filesWith(t, c.root, value)) > 0
}

func TestBackupContinuesThroughAnUpgradeAndBeginsAgainAfterARollback(t *testing.T) {
	t.Parallel()
	c := &upgrading{root: t.TempDir()}
	store := []string{secret, "backup.storage.root=" + c.root}
	c.Cluster = fixture.Start(t, 3, fixture.OfRelease(real.PreviousRelease), fixture.With(small(store...)...),
		fixture.With("log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0"))
	released := c.Node(1).Binary
	c.Run("topics create --topic t --partitions 3 --replication-factor 3")
	c.backUp(t, "by the old release")

	first := c.controller()
	upgraded, last := c.Node(first.ID%3+1), c.Node((first.ID+1)%3+1)
	c.restart(upgraded, "")
	c.purgeAndBackfillOn(upgraded)

	// While the last old node is down, all live ones could seal.
	c.restart(first, "")
	last.Stop()
	if !c.backUp(t, "while a node was down") {
		t.Fatal("sealing has begun without the node that is down")
	}
	c.Start(last)
	c.deleteThrough(t, last)
	if !c.backUp(t, "beside an old node") {
		t.Fatal("sealing has begun beside the previous release")
	}
	mixedAt, mixed := takeSnapshot(c.User), slices.Clone(c.values)

	c.restart(last, "")
	c.Eventually(func() error { // the controller learns the node's release a moment after its start
		if value := fmt.Sprint("upgraded ", len(c.values)); c.backUp(t, value) {
			return fmt.Errorf("the store has %q in clear", value)
		}
		return nil
	})
	sealed := slices.Clone(c.values)

	// The previous release stops at the new format, and copies nothing in clear.
	c.Roll(released)
	c.Produce("t", "a=after the rollback")
	c.Await("backup now", "needs a later release")
	fixture.Equal(t, filesWith(t, c.root, sealed[len(sealed)-1][len("0:a="):]))
	for _, n := range c.Nodes {
		n.Properties = append(n.Properties, "backup.key.prefix=again/")
	}
	c.Roll(released)
	c.Await("backup now", "complete up to")
	c.Destroy(c.Nodes...)

	from := " --from " + fixture.PropertiesFile(t, store...)
	fresh := fixture.Start(t, 1)
	fresh.Succeeds("backup verify"+from, "is intact")
	fresh.Succeeds("restore"+from, "It is a consistent cut")
	for p := range int32(3) {
		fixture.Equal(t, fresh.Read("t", p), sealed...)
	}
	fresh.Run("restore --topic t --as mixed --time " + mixedAt + from)
	fixture.Equal(t, fresh.Read("mixed", 2), mixed...)
	fresh.Run("restore --topic purged --as all" + from)
	if got := fresh.Read("all", 0); len(got) != mixedPurges {
		t.Errorf("purged records in the backup = %q, want %d", got, mixedPurges)
	}
	fresh.Run("restore --topic deleted" + from)
	fixture.Equal(t, fresh.Read("deleted", 0), "0:a=newest")
}

// mixedPurges exceeds the deletions that get a round from a controller of the previous release.
const mixedPurges = 12

// purgeAndBackfillOn uses an upgraded leader under a controller that is not.
func (c *upgrading) purgeAndBackfillOn(n *fixture.Node) {
	leader := []int32{int32(n.ID)}
	c.CreateTopicOn("purged", leader)
	c.CreateTopicOn("backfilled", leader)
	c.CreateTopicOn("canary", leader, "retention.ms=1")

	k := c.Client()
	defer k.Close()
	c.SendRecords(k, &kgo.Record{Topic: "backfilled", Key: []byte("a"), Value: []byte("1"), Timestamp: time.UnixMilli(1)})
	for i := range mixedPurges {
		c.Send(k, "purged", 0, fmt.Sprint("a=", i))
		c.DeleteRecords("purged", 0, -1)
	}

	for _, end := range []string{"1", "2"} { // which spans a whole retention check
		c.Send(k, "canary", 0, "k=v")
		c.Await("get-offsets --topic canary --time earliest", "canary:0:"+end)
	}
	fixture.Equal(c.T(), c.Read("backfilled", 0), "0:a=1")
}

// deleteThrough sends a deletion to a node of the previous release, which leaves the wait to the controller.
func (c *upgrading) deleteThrough(t *testing.T, old *fixture.Node) {
	c.CreateTopic("deleted", 1)
	c.Produce("deleted", "a=newest")
	request := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 30_000, TopicNames: []string{"deleted"}}
	if code := wire.Code(raw.Ask[*kmsg.DeleteTopicsResponse](t, old.Addr, request).Topics[0].ErrorCode); code != wire.None {
		t.Fatalf("deletion through node %d = %v, want no error", old.ID, code)
	}
}
