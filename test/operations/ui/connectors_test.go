//go:build interop

package ui

import (
	"testing"

	recorded "barnabas/test/support/connect"
	"barnabas/test/support/fixture"
)

//tier:release starts a browser for a few pages
func TestConnectorsPages(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	replay := recorded.Play(c.User, "failed")
	replay.Report("json-1", "FAILED", "a.B: "+markup)

	workers := recorded.Group + "=" + replay.URL
	browse(t, "connectors.js",
		"UI="+urlOf(startUI(t, c.Bootstrap, "--allow-writes", "--connect-url", workers)),
		"READ_ONLY="+urlOf(startUI(t, c.Bootstrap, "--connect-url", workers)),
		"WITHOUT_SETTINGS="+urlOf(startUI(t, c.Bootstrap, "--allow-writes")),
		"WITHOUT_CONNECT="+urlOf(startUI(t, fixture.Single(t).Bootstrap)))
	fixture.Equal(t, replay.TakeRequests(), "GET / as :", "POST /connectors/archive/restart?includeTasks=true&onlyFailed=true as :")
}
