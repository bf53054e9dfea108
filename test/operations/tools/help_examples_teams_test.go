//go:build interop

package tools

import (
	"testing"

	"barnabas/test/support/fixture"
)

var teamCommands = examplesTested("teams")

//tier:release runs examples of commands that have tests of their own
func TestExamplesOfTeams(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.Succeeds("teams list", "no team")
	c.Run("configs alter --broker-defaults --add-config team.shop.prefixes=shop.")
	newExampleShell(t, c.Bootstrap, teamCommands).runExamples("teams list")
	c.Fails("teams list shop", `Unexpected argument "shop"`)
}
