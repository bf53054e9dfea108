//go:build interop

package tools

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
)

var (
	offsetRow      = regexp.MustCompile(`(?m)^\S+,\d+,\d+\n`)
	printedCommand = regexp.MustCompile(`(?m)run: barnabas (.*) --bootstrap-server \S+$`)
)

// goBack follows the advice that a reset or a deletion has printed.
func goBack(t *testing.T, c *fixture.Cluster, said string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "old.csv")
	fixture.Check(t, os.WriteFile(file, []byte(strings.Join(offsetRow.FindAllString(said, -1), "")), 0o600))
	for _, command := range printedCommand.FindAllStringSubmatch(said, -1) {
		c.Succeeds(strings.Replace(command[1], "FILE", file, 1))
	}
}

func TestEveryChangeOfOffsetsPrintsAWayBackThatWorks(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	c.CreateTopic("orders", 2)
	c.Send(c.Client(), "orders", 0, "a=1", "b=2", "c=3", "d=4")
	c.Commit("billing", "orders", 0, 1)
	c.Commit("audit", "orders", 0, 3)
	c.CreateStreamsGroup("wordcount", "orders")
	c.Run("share-groups reset-offsets workers --topic orders:0 --to-offset 1 --execute")

	offsets := func() string {
		return c.Run("consumer-groups reset-offsets --group audit --group billing --group wordcount --all-topics --to-current --export") +
			c.Run("share-groups reset-offsets workers --all-topics --to-current --export")
	}
	before := offsets()

	const moved = "skips 3 records and repeats 0 records"
	const deleted = "skips 3 records if its auto.offset.reset is latest, and repeats 1 record if"
	const deletedShare = "skips 3 records if its share.auto.offset.reset is latest"
	for _, change := range []struct{ line, count, none string }{
		{"groups reset-offsets billing --to-offset 414 --execute", moved, "no offset in orders:1."},
		{"groups reset-offsets wordcount --to-latest --execute -o json", moved, "no offset in orders:1."},
		{"groups reset-offsets workers --topic orders:0 --to-latest --execute", moved, ""},
		{"consumer-groups reset-offsets --all-groups --all-topics --to-earliest --execute", "skips 0 records and repeats 3 records", ""},
		{"share-groups reset-offsets workers --all-topics --to-latest --execute", moved, ""},
		{"streams-groups reset-offsets wordcount --all-input-topics --to-latest --execute", moved, ""},
		{"consumer-groups delete-offsets billing --topic orders", deleted, "no offset in orders:1."},
		{"share-groups delete-offsets workers --topic orders", deletedShare, "no offset in orders:1."},
		{"streams-groups delete-offsets wordcount --all-input-topics", deleted, ""},
		{"streams-groups delete wordcount", deleted, "no offset in orders:1."},
		{"share-groups delete workers", deletedShare, ""},
		{"consumer-groups delete workers", deletedShare, ""},
		{"consumer-groups delete --all-groups", deleted, ""},
		{"groups delete -g billing -g workers", deleted, ""},
	} {
		said := c.Succeeds(change.line, change.count, change.none)
		goBack(t, c, said)
		if after := offsets(); after != before {
			t.Fatalf("%s said\n%s\nand the way back leads to\n%s\nwant\n%s", change.line, said, after, before)
		}
	}

	fixture.Lacks(t, c.Succeeds("groups reset-offsets billing --to-latest", moved), "old offsets")
	c.Fails("groups describe legacy", "ZooKeeper coordinates", "barnabas consumer-offset-checker --group legacy")
}

func TestAnOfflinePartitionIsNamedAndBlocksNoDeletion(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3)
	c.Run("topics create orders --replica-assignment 1,3")
	c.Commit("billing", "orders", 0, 0)
	c.Commit("billing", "orders", 1, 0)
	c.Node(3).Stop()
	u := c.Via(c.Node(1))
	u.Await("topics describe orders --unavailable-partitions", "Partition: 1")

	u.Await("groups reset-offsets billing --to-latest --execute", "no leader for orders-1", "--topic TOPIC:0,2", "barnabas why --topic orders")
	u.Succeeds("groups reset-offsets billing --topic orders:0 --to-latest --execute", "orders,0,0")
	u.Succeeds("groups delete billing", "orders,0,0 orders,1,0", "it is unknown how many")
}
