//go:build interop

package compat

import (
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

//tier:release needs release 0.12.0
func TestALinkReportsThatItsSourceHasOtherDefaultsForShareGroups(t *testing.T) {
	t.Parallel()
	source, c := fixture.Start(t, 1, fixture.OfRelease(real.Release0_12)), fixture.Start(t, 1)
	source.Produce("jobs", "k=v")
	source.Await("share-groups reset-offsets workers --topic jobs --to-earliest --execute", "workers jobs 0 0")
	c.Run("mirror create --name old --topics jobs --source " + source.Bootstrap)
	c.Await("mirror status --name old", "share.auto.offset.reset is not set here, and latest at the source", "read_uncommitted at the source")
}

//tier:release runs a cluster for a rarer case
func TestADefaultLinkCopiesOffsetsWhileEitherClusterIsRolledBack(t *testing.T) {
	t.Parallel()
	_, released := real.ReleaseAt(t, real.PreviousRelease)
	source, c := fixture.Start(t, 1), fixture.Start(t, 1)
	var offset int64
	copiesOffsets := func() {
		offset++
		source.Produce("t", "k=v")
		source.Commit("g", "t", 0, offset)
		c.AwaitCommitted("g", "t", offset)
	}
	source.Produce("t", "k=v")
	c.Run("mirror create --name in --topics t --source " + source.Bootstrap)
	copiesOffsets()
	c.Await("mirror status", "The recovery point is")

	source.Roll(released)
	copiesOffsets()
	c.Await("mirror status", "follows no cuts")
	fixture.Contains(t, c.Run("mirror create --name new --topics other --source "+source.Bootstrap), "follows no cuts")

	c.Roll(released)
	copiesOffsets()
	c.Run("mirror create --name old --topics more --without-cuts --source " + source.Bootstrap)
	c.Roll(real.Binary(t))
	copiesOffsets()
	c.Run("mirror failover --name in")
}
