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
	"barnabas/test/support/real"
)

// The cleaner lists its swaps in the manifest's journal, which release 0.4.0 does not know. With one
// replica, a manifest that it took for current would make each compacted segment damage for good.
func TestRollbackAfterAKillDuringCompaction(t *testing.T) {
	const segments = 100
	c := fixture.Start(t, 1, fixture.With("log.cleaner.backoff.ms=50", "log.cleaner.io.max.bytes.per.second=40000"))
	node := c.Node(1)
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

	_, release := real.ReleaseAt(t, real.Release0_4)
	for _, binary := range []string{release, ""} {
		node.Binary = binary
		c.Start(node)
		got := slices.DeleteFunc(c.Read("t", 0), func(record string) bool { return strings.Contains(record, "superseded") })
		fixture.Equal(t, got, kept...)
		fixture.Lacks(t, node.Output(), "missing or corrupt", "corrupt manifest", "quarantin")
		node.Stop()
	}
}
