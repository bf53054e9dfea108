//go:build interop

package tier

import (
	"fmt"
	"testing"

	"barnabas/test/support/fixture"
)

//tier:release runs a cluster for a rarer case
func TestAMirroredTopicIsTieredAndFollowsItsSource(t *testing.T) {
	t.Parallel()
	primary := start(t, 1, "remote.log.storage.system.enable=false")
	standby := start(t, 1, "rsm.config.storage.root="+t.TempDir())
	source, copied := fixture.UserOf(t, primary.Addr), fixture.UserOf(t, standby.Addr)
	send := func(value string, n int) {
		client := source.Client()
		for i := range n {
			source.Send(client, "cold", 0, fmt.Sprint(i, "=", value))
		}
	}
	awaitOffset := func(which string, offset int) {
		copied.Await("get-offsets --topic cold --time "+which, fmt.Sprint("cold:0:", offset))
	}
	source.Run("topics create --topic cold")
	send("old", 4)
	copied.Run("mirror create --name primary --topics cold --source " + primary.Addr)
	awaitOffset("latest", 4)
	// The copy's own retention would leave nothing.
	copied.Run("configs --alter --topic cold --add-config " +
		"remote.storage.enable=true,segment.bytes=100,local.retention.bytes=1,retention.bytes=1")
	for end := 5; end <= 6; end++ {
		send("old", 1)
		awaitOffset("latest", end)
	}
	untilRemote(t, standby, 5)
	fixture.Equal(t, copied.Read("cold", 0), source.Read("cold", 0)...)
	source.DeleteRecords("cold", 0, 2)
	awaitOffset("earliest", 2)

	// The source loses a tail of which the standby has uploaded a part.
	copied.Run("configs --alter --topic cold --add-config local.retention.bytes=-1,retention.bytes=-1")
	primary.Stop()
	restore := snapshot(t, primary.Dir)
	primary.Restart(t)
	for end := 7; end <= 8; end++ {
		send("lost", 1)
		awaitOffset("latest", end)
	}
	awaitOffset("latest-tiered", 6)
	primary.Stop()
	restore()
	primary.Restart(t)
	send("new", 3)
	copied.Await("mirror status", "was truncated")
	copied.Run("mirror resume --name primary --truncate")
	awaitOffset("latest", 9)
	copied.Run("configs --alter --topic cold --add-config local.retention.bytes=1")
	send("new", 1)
	untilRemote(t, standby, 9)
	awaitOffset("latest", 10)
	fixture.Equal(t, copied.Read("cold", 0), source.Read("cold", 0)...)

	// The source deletes records that were never copied.
	copied.Run("mirror pause --name primary")
	send("gone", 3)
	source.DeleteRecords("cold", 0, 12)
	copied.Run("mirror resume --name primary")
	awaitOffset("earliest", 12)
	awaitOffset("latest", 13)
	copied.Run("mirror promote --name primary")
	untilRemote(t, standby, 12)
	fixture.Equal(t, copied.Read("cold", 0), source.Read("cold", 0)...)
}
