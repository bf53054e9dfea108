package scenarios

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestLostMetadataIsRebuiltFromTheLogs(t *testing.T) {
	t.Parallel()
	keeperDir := func(n *fixture.Node) string { return n.Dir + "-keeper" }
	separate := func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties, "keeper.dir="+keeperDir(n))
	}
	c := fixture.Start(t, 3, separate, fixture.With(real.PatientPeers))
	c.Run("topics create --topic orders --replica-assignment 2:3:1,1:2:3")
	c.Commit("billing", "orders", 0, 0)
	// The first replica of the rebuilt partition has none of its records.
	c.Node(1).Stop()
	c.Produce("orders", "a=1", "b=2")
	c.Commit("billing", "orders", 0, 1)
	rebuild := func(n *fixture.Node, args ...string) (string, error) {
		cmd := exec.Command(real.Binary(t), append([]string{"rebuild-metadata", n.File(t)}, args...)...)
		stdout, stderr, err := real.Try(t, time.Minute, cmd)
		return stdout + stderr, err
	}
	rejected := func(part string, args ...string) {
		t.Helper()
		out, err := rebuild(c.Node(1), append(args, "--execute")...)
		if err == nil {
			t.Fatalf("the rebuild succeeded, want a failure that says %q:\n%s", part, out)
		}
		fixture.Contains(t, out, part)
	}
	rejected("is in use", "--with", c.Node(2).Dir)
	c.Node(2).Kill()
	c.Node(3).Kill()
	rejected("node 1 still has metadata")
	for _, n := range c.Nodes {
		fixture.Check(t, os.RemoveAll(keeperDir(n)))
	}
	rejected("node 3 is missing", "--with", c.Node(2).Dir)

	inventory, err := rebuild(c.Node(3), "--inventory")
	fixture.Check(t, err)
	file := filepath.Join(t.TempDir(), "node-3.json")
	fixture.Check(t, os.WriteFile(file, []byte(inventory), 0o600))
	args := []string{"--with", c.Node(2).Dir, "--with", file}
	preview, err := rebuild(c.Node(1), args...)
	fixture.Check(t, err)
	fixture.Contains(t, preview, "orders 2 3 off", "__consumer_offsets 3 3 compacted", "Nothing was changed")
	_, err = rebuild(c.Node(1), append(args, "--execute")...)
	fixture.Check(t, err)
	rejected("node 1 still has metadata", args...)

	c.Start(c.Nodes...)
	c.Produce("orders", "c=3")
	fixture.Equal(t, c.Read("orders", 0), "0:a=1", "1:b=2", "2:c=3")
	if offset := c.Committed("billing", "orders", 0); offset != 1 {
		t.Errorf("the group resumes at %d", offset)
	}
}

func TestARebuildSaysHowToKeepTheOffsetsOfATopicWithoutAnID(t *testing.T) {
	t.Parallel()
	keeperDir := filepath.Join(t.TempDir(), "keeper")
	c := fixture.Single(t, "keeper.dir="+keeperDir, "offsets.topic.num.partitions=3")
	n := c.Node(1)
	c.CreateTopic("orders", 1)
	c.Produce("orders", "a=1", "b=2", "c=3")
	c.Commit("billing", "orders", 0, 2)
	n.Stop()
	fixture.Check(t, os.RemoveAll(keeperDir))
	fixture.Check(t, os.Remove(filepath.Join(n.Dir, "orders-0", "partition.metadata")))

	run := func(args ...string) string {
		stdout, stderr, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), args...))
		if err != nil {
			t.Fatalf("command %q failed: %v\n%s%s", args, err, stdout, stderr)
		}
		return stdout
	}
	fixture.Contains(t, run("rebuild-metadata", n.File(t), "--execute"), "warning: these topics get a new id", "partition.metadata: orders.",
		"docs/recover/topic-id.md#set-the-offsets-again")

	// These are the steps of that section.
	const script = `"$0" dump-log --offsets-decoder --files "$(ls "$1"/__consumer_offsets-*/*.log | paste -sd, -)" | grep '"topic":"orders"'`
	commits, _, err := real.Try(t, time.Minute, exec.Command("sh", "-c", script, real.Binary(t), n.Dir))
	fixture.Check(t, err)
	fixture.Contains(t, commits, "billing", `"offset":2`)

	c.Start(n)
	c.Await("groups reset-offsets billing --topic orders:0 --to-offset 2 --execute", "orders 0 2")
	if got := c.Committed("billing", "orders", 0); got != 2 {
		t.Errorf("committed offset = %d, want 2", got)
	}
}
