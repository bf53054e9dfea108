//go:build interop

package tools

import (
	"testing"

	"barnabas/test/support/connect"
	"barnabas/test/support/fixture"
)

var connectorCommands = examplesTested("connectors")

//tier:release runs examples of commands that have tests of their own
func TestExamplesOfConnectors(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	s := newExampleShell(t, c.Bootstrap, connectorCommands)
	s.replacements = append(s.replacements, "http://localhost:8083", connect.Play(c.User, "failed").URL)
	s.runExamples("connectors list", "connectors describe", "connectors restart", "connectors pause", "connectors resume", "connectors stop")
}
