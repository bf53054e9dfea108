//go:build interop

package backup

import (
	"fmt"
	"slices"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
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

// backUp writes a value to each partition of t, and checks that the store has it only encrypted.
func (c *upgrading) backUp(t *testing.T, value string) {
	k := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer k.Close()
	for p := range int32(3) {
		c.Send(k, "t", p, "a="+value)
	}
	c.values = append(c.values, fmt.Sprint(len(c.values), ":a=", value))
	c.Await("backup now", "complete up to")
	fixture.Equal(t, filesWith(t, c.root, value))
}

func TestOneBackupContinuesThroughAnUpgradeAndARollback(t *testing.T) {
	t.Parallel()
	c := &upgrading{root: t.TempDir()}
	store := []string{secret, "backup.storage.root=" + c.root}
	c.Cluster = fixture.Start(t, 3, fixture.OfRelease(real.PreviousRelease), fixture.With(small(store...)...))
	released := c.Node(1).Binary
	c.Run("topics create --topic t --partitions 3 --replication-factor 3")
	c.backUp(t, "by the old release")

	first := c.controller()
	upgraded, last := c.Node(first.ID%3+1), c.Node((first.ID+1)%3+1)
	c.restart(upgraded, "")
	c.purgeAndDeleteOn(upgraded, "under-an-old-controller")

	// One of the upgraded nodes is then the controller.
	c.restart(first, "")
	last.Stop()
	c.Via(first, upgraded).AwaitLiveBrokers(2)
	c.backUp(t, "while a node was down")
	c.Start(last)
	c.purgeAndDeleteOn(last, "on-an-old-leader")
	c.backUp(t, "beside an old node")
	mixedAt, mixed := takeSnapshot(c.User), slices.Clone(c.values)

	c.restart(last, "")
	c.backUp(t, "by the new release")
	c.Roll(released)
	c.backUp(t, "after the rollback")
	c.Destroy(c.Nodes...)

	from := " --from " + fixture.PropertiesFile(t, store...)
	fresh := fixture.Start(t, 1)
	fresh.Succeeds("backup verify"+from, "is intact")
	fresh.Succeeds("restore"+from, "It is a consistent cut")
	for p := range int32(3) {
		fixture.Equal(t, fresh.Read("t", p), c.values...)
	}
	fresh.Run("restore --topic t --as mixed --time " + mixedAt + from)
	fixture.Equal(t, fresh.Read("mixed", 2), mixed...)
	for _, topic := range []string{"under-an-old-controller", "on-an-old-leader"} {
		fresh.Run("restore --topic " + topic + from)
		fixture.Equal(t, fresh.Read(topic, 0), "0:a=purged", "1:a=newest")
	}
}

// purgeAndDeleteOn has a node lead a topic and receive both kinds of deletion, each just after a write.
func (c *upgrading) purgeAndDeleteOn(n *fixture.Node, topic string) {
	c.CreateTopicOn(topic, []int32{int32(n.ID)})
	c.Produce(topic, "a=purged")
	c.DeleteRecords(topic, 0, -1)
	c.Produce(topic, "a=newest")
	if code := deleteThrough(c.T(), n, topic); code != wire.None {
		c.T().Fatalf("deletion through node %d = %v, want no error", n.ID, code)
	}
}
