//go:build interop

package runbooks

import (
	"testing"

	"barnabas/test/support/manual"
)

func TestThePageOnSharingACluster(t *testing.T) {
	const page = "docs/operate/teams.md"
	r := newReader(t, 3)
	for _, heading := range []string{"1. Declare the teams", "2. Deploy from a team's CI", "3. Check the limits"} {
		r.followText(page, manual.Section(t, page, heading))
	}

	r.run("may fail", "barnabas apply shop.yaml --dry-run --command-config pay-ci/java.properties", "...this needs Describe on the topic...\n...\n")
	r.Fails("topics create unowned", "no team's prefix")
}
