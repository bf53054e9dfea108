//go:build interop

package mirror

import (
	"fmt"
	"testing"

	"barnabas/test/support/fixture"
)

func TestATieredTopicFollowsAgainUnlessItsTailIsRemote(t *testing.T) {
	t.Parallel()
	primary, _ := single(t, "mirror.cut.interval.ms=200")
	standby, _ := single(t, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir(),
		"remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0",
		"inter.broker.protocol.version=3.9")
	configure := func(configs string) { standby.Succeeds("configs --alter --topic t --add-config " + configs) }
	remoteBelow := func(offset int) {
		standby.Await("get-offsets --topic t --time earliest-local", fmt.Sprint("t:0:", offset))
	}
	primary.CreateTopic("t", 1, "retention.ms=-1")
	createLink(standby, "t", primary, "--consistent")
	configure("remote.storage.enable=true,segment.bytes=100,local.retention.bytes=1")
	for _, values := range []string{"a", "a b"} {
		writeBatches(primary, "t", values[len(values)-1:])
		awaitValues(standby, "t", values)
	}
	commit(primary, "g", "t", 2)
	standby.AwaitCommitted("g", "t", 2)

	// Records after the last cut stay local, so that the failover can set them aside.
	primary.Succeeds(setCutInterval + "0")
	standby.Await("mirror status", "the source takes no cuts")
	for _, values := range []string{"a b c", "a b c d", "a b c d e"} {
		writeBatches(primary, "t", values[len(values)-1:])
		awaitValues(standby, "t", values)
	}
	remoteBelow(2)
	configure("local.retention.bytes=-1")
	standby.Succeeds("mirror failover --name t", "went back to the cut", "t-0: 3")
	writeBatches(standby, "t", "drill")
	awaitValues(standby, "t", "a b drill")

	primary.Succeeds(setCutInterval + "200")
	standby.Await("mirror follow --name t --truncate", "is mirroring")
	awaitValues(standby, "t", "a b c d e")

	standby.Succeeds("mirror failover --name t --latest")
	configure("local.retention.bytes=1,retention.ms=3600000")
	writeBatches(standby, "t", "x", "y", "z")
	standby.Eventually(func() error {
		var start int
		_, err := fmt.Sscanf(standby.Succeeds("get-offsets --topic t --time earliest-local"), "t:0:%d", &start)
		return expect(fmt.Sprint("the drill is remote (", err, ")"), start > 5, true)
	})
	standby.Fails("mirror follow --name t --truncate", "changed nothing", "only in tiered storage")
	writeBatches(standby, "t", "writable")

	// The printed steps keep the records that only the standby has, and its tiering. They do not lower the source's retention.
	saved := runSteps(standby, standby.Output("mirror follow --name t --truncate"))
	fixture.Contains(t, saved, `"x"`, `"y"`, `"z"`, `"writable"`)
	awaitValues(standby, "t", "a b c d e")
	expectReadOnly(standby, "t")
	standby.Await("configs --describe --topic t", "remote.storage.enable=true", "local.retention.bytes=1", " retention.ms=-1 ")
	fixture.Lacks(t, standby.Await("mirror status", "The recovery point is"), "rate limit")
}
