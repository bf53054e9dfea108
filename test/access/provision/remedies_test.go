//go:build interop

package provision

import (
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestTheRemedyOfCheckConfigRunsAsPrinted(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, fixture.With(real.PatientPeers))
	c.Run("topics create fragile --replication-factor 1")
	home := c.Node(1).Home()
	var remedy []string
	real.Until(t, timeout, "a remedy", func() bool {
		output, _, _ := real.Try(t, timeout, barnabas(t, home, "check-config", "server.properties", "--cluster"))
		remedy = regexp.MustCompile(`command: +barnabas (protect .*)`).FindStringSubmatch(output)
		return remedy != nil
	})
	fixture.Contains(t, real.Run(t, timeout, barnabas(t, home, strings.Fields(remedy[1])...)), "fragile")
}
