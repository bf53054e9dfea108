//go:build interop

package backup

import (
	"slices"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

//tier:release runs a cluster for a rarer case
func TestBackupOnTheS3ServersOfOtherVendors(t *testing.T) {
	t.Parallel()
	server := real.StartS3(t)
	for name, quirk := range map[string]real.Quirk{
		"unquoted": real.WantsUnquotedETags, "ignoring": real.IgnoresConditions, "rejecting": real.RejectsConditions,
	} {
		store := server.Behind(quirk)
		c := fixture.Single(t, slices.Concat(store.Properties("backup."), store.Properties("rsm.config."),
			small(secret, "backup.key.prefix="+name+"/", "rsm.config.key.prefix="+name+"/",
				"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=200"))...)
		const createTiered = "topics create --topic t --config remote.storage.enable=true --config local.retention.ms=1"
		if name == "unquoted" {
			c.Run(createTiered)
			c.Produce("t", "a=1")
			c.Await("get-offsets --topic t --time earliest-local", "t:0:1")
		} else {
			c.Fails(createTiered, "lacks conditional writes")
			c.Run("topics create --topic t")
			c.Produce("t", "a=1")
		}
		takeSnapshot(c.User)
		c.Produce("t", "b=2")
		takeSnapshot(c.User)
		c.Run("restore --topic t --as restored")
		fixture.Equal(t, c.Read("restored", 0), "0:a=1", "1:b=2")
		c.Node(1).Stop()
	}
}
