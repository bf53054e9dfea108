//go:build interop

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/storage/manifest"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

// Format version 5 added the manifest's journal, in which the cleaner lists its swaps. With one replica,
// a manifest that was read without it would make each compacted segment damage for good.
func TestAReleasedJournalAppliesAfterAKillDuringCompaction(t *testing.T) {
	_, last := real.ReleaseAt(t, real.PreviousRelease)
	if load.EveryVariant() {
		_, first := real.ReleaseAt(t, real.Release0_5)
		t.Run("from the first", func(t *testing.T) { killDuringCompaction(t, first, "") })
	}
	t.Run("from the previous", func(t *testing.T) { killDuringCompaction(t, last, "") })
	t.Run("rollback", func(t *testing.T) { killDuringCompaction(t, "", last) })
}

// killDuringCompaction leaves a journal with one binary, and reads the log with another.
func killDuringCompaction(t *testing.T, writer, reader string) {
	t.Parallel()
	const segments = 100
	c := fixture.New(t, 1, fixture.With("log.cleaner.backoff.ms=50", "log.cleaner.io.max.bytes.per.second=40000"))
	node := c.Node(1)
	node.Binary = writer
	c.Start(node)
	dir := filepath.Join(node.Dir, "t-0")
	c.Run("topics create --topic t --config segment.bytes=1024 --config min.cleanable.dirty.ratio=0")
	client := c.Client()
	var kept []string
	for i := range segments {
		c.Send(client, "t", 0, fmt.Sprintf("kept%d=v", i), "superseded="+strings.Repeat("v", 600))
		kept = append(kept, fmt.Sprintf("%d:kept%d=v", 2*i, i))
	}
	c.Run("configs --alter --entity-type topics --entity-name t --add-config cleanup.policy=compact")
	// The rate leaves the pass more than a second after those.
	real.Until(t, time.Minute, "three segments are compacted", func() bool {
		names, _ := filepath.Glob(filepath.Join(dir, "*.log"))
		compacted := slices.DeleteFunc(names, func(name string) bool {
			info, err := os.Stat(name)
			return err != nil || info.Size() > 600
		})
		return len(compacted) >= 3
	})
	node.Kill()
	if journals, _ := filepath.Glob(filepath.Join(dir, manifest.JournalName("*"))); len(journals) == 0 {
		t.Fatal("the kill has left no journal")
	}
	node.Properties = append(node.Properties, "log.cleaner.io.max.bytes.per.second=1000000000")

	node.Binary = reader
	c.Start(node)
	got := slices.DeleteFunc(c.Read("t", 0), func(record string) bool { return strings.Contains(record, "superseded") })
	fixture.Equal(t, got, kept...)
	fixture.Lacks(t, node.Output(), "missing or corrupt", "corrupt manifest", "quarantin")
}
