//go:build interop

package tools

import (
	"testing"

	"barnabas/test/support/fixture"
)

func TestARejectedDeletionOfRecordsNamesCompaction(t *testing.T) {
	t.Parallel()
	cluster := fixture.Single(t)
	cluster.CreateTopic("t", 1, "cleanup.policy=compact")
	cluster.Produce("t", "a=1")
	c := commands{t, cluster.Bootstrap, "", t.TempDir()}
	c.file("offsets.json", `{"partitions":[{"topic":"t","partition":0,"offset":1}]}`)

	for _, line := range []string{"topics empty t", "delete-records -f " + c.dir + "/offsets.json"} {
		cluster.Fails(line, "compacted", "cleanup.policy")
		cluster.Fails(line+" --dry-run", "compacted", "cleanup.policy")
	}
}
