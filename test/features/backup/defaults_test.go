//go:build interop

package backup

import (
	"testing"

	"barnabas/test/support/fixture"
)

func TestARestoreHeedsTheDefaultsOfEveryBroker(t *testing.T) {
	const long, short = "log.retention.ms=7776000000", "log.retention.ms=604800000"
	old, b, root := single(t, long)
	old.CreateTopic("t", 1)
	old.Produce("t", "a=1")
	takeSnapshot(old.User)
	b.Kill()

	c := fixture.StartOn(t, fixture.Embedded, 2, fixture.With(small(long)...))
	restore := "restore --topic t --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	fixture.Lacks(t, c.Run(restore+" --as alike"), "override")

	c.Add(3, fixture.With(short))
	c.AwaitLiveBrokers(3)
	report := c.Run(restore + " --as unlike")
	fixture.Contains(t, report, "override retention.ms=7776000000, because the brokers here have different defaults")
	fixture.Lacks(t, report, "override cleanup.policy")

	c.Run("restore resume-retention")
	c.Await("topics describe --topic unlike", "retention.ms=7776000000")
}
