//go:build interop

package backup

import (
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

const secret = "backup.encryption.secret=0123456789abcdef"

func small(properties ...string) []string {
	return append([]string{
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0",
		"share.coordinator.state.topic.num.partitions=1", "log.cleaner.backoff.ms=100", "auto.create.topics.enable=false",
	}, properties...)
}

// equalAndNotEmpty compares with what the test has read earlier.
func equalAndNotEmpty(t *testing.T, got, want []string) {
	t.Helper()
	if len(want) == 0 {
		t.Fatalf("there is nothing to compare %.30q with", got)
	}
	fixture.Equal(t, got, want...)
}

// single starts a broker that backs up to a new directory.
func single(t *testing.T, properties ...string) (c *fixture.Cluster, b *fixture.Node, root string) {
	t.Parallel()
	root = t.TempDir()
	c = fixture.Single(t, small(append(properties, secret, "backup.storage.root="+root)...)...)
	return c, c.Node(1), root
}

// takeSnapshot returns the new snapshot's time.
func takeSnapshot(c fixture.User) string {
	_, rest, _ := strings.Cut(c.Run("backup now"), "complete up to ")
	at, _, _ := strings.Cut(rest, ",")
	return at
}

func chunks(root string) []string {
	files, _ := filepath.Glob(root + "/barnabas-backup/*/topics/*/*/*/*")
	return files
}
