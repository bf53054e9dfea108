//go:build interop

package runbooks

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"
)

func TestOlderMetadataFollowsTheTopicsThatHaveChanged(t *testing.T) {
	store := []string{"remote.log.storage.system.enable=true", "rsm.config.storage.root=" + t.TempDir()}
	r := newReader(t, 3, fixture.With(store...), fixture.With("min.insync.replicas=1", "balance.auto.enable=false",
		"remote.log.manager.task.interval.ms=200", "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=200"))
	for _, line := range store { // rebuild-metadata reads the file
		r.shell(fmt.Sprintf("echo %s >> %s/server.properties", line, r.Node(1).Home()))
	}

	awaitRemoved := func(n *fixture.Node, path string) {
		real.Until(t, patience, "the removal of "+path, func() bool {
			_, err := os.Stat(filepath.Join(n.Dir, path))
			return os.IsNotExist(err)
		})
	}
	const tiering = "remote.storage.enable=true,local.retention.ms=100"
	tierRecord := func(offset int) {
		r.Await("configs alter --topic tiered --add-config "+tiering, "Completed")
		r.Produce("tiered", "a=1")
		awaitRemoved(r.Node(2), fmt.Sprintf("tiered-0/%020d.log", offset))
	}

	r.CreateTopic("recreated", 2, "retention.bytes=1")
	r.CreateTopic("grown", 1)
	r.CreateTopicOn("moved", []int32{2}, "max.message.bytes=5000")
	r.CreateTopicOn("tiered", []int32{2}, "segment.ms=100")
	tierRecord(0)

	saved := filepath.Join(t.TempDir(), "keeper")
	r.Node(1).Stop()
	fixture.Check(t, os.CopyFS(saved, os.DirFS(keeperDir(r.Node(1)))))
	r.Start(r.Node(1))

	r.Produce("invoices", "a=1")
	r.Run("topics delete --topic recreated")
	r.Await("topics create --topic recreated --partitions 1", "Created topic")
	r.Produce("recreated", "a=1")
	r.Run("topics alter --topic grown --partitions 2")
	r.Await("get-offsets --topic grown", "grown:1:0")
	r.Send(r.Client(), "grown", 1, "a=1")
	r.Produce("moved", "a=1")
	r.Reassign("moved", 3)
	awaitRemoved(r.Node(2), "moved-0")
	r.Run("configs alter --topic tiered --add-config remote.storage.enable=false,remote.log.delete.on.disable=true")
	tierRecord(1)

	// The first recovery is a rehearsal, and the second begins with the same copy.
	ledger := []string{"0:a=1"}
	for range 2 {
		r.loseMetadata()
		fixture.Check(t, os.CopyFS(keeperDir(r.Node(1)), os.DirFS(saved)))
		r.followText("older-metadata.md", manual.Section(t, "docs/recover/older-metadata.md", "Steps"))

		ledger = append(ledger, fmt.Sprintf("%d:b=2", len(ledger)))
		for topic, partition := range map[string]int32{"invoices": 0, "recreated": 0, "grown": 1, "moved": 0} {
			r.Send(r.Client(), topic, partition, "b=2")
			fixture.Equal(t, r.Read(topic, partition), ledger...)
		}
		fixture.Equal(t, r.Read("tiered", 0), "1:a=1")
		r.Succeeds("configs describe --topic moved", "max.message.bytes=5000")
		r.Succeeds("configs describe --topic recreated", "retention.bytes=-1")
	}
	checkOrders(t, r.User)
}
