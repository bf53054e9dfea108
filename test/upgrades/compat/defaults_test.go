//go:build interop

package compat

import (
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestALinkReportsThatItsSourceHasOtherDefaultsForShareGroups(t *testing.T) {
	t.Parallel()
	source, c := fixture.Start(t, 1, fixture.OfRelease(real.Release0_12)), fixture.Start(t, 1)
	source.Produce("jobs", "k=v")
	source.Await("share-groups reset-offsets workers --topic jobs --to-earliest --execute", "workers jobs 0 0")
	c.Run("mirror create --name old --topics jobs --source " + source.Bootstrap)
	c.Await("mirror status --name old", "share.auto.offset.reset is not set here, and latest at the source", "read_uncommitted at the source")
}
