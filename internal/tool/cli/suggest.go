package cli

import "barnabas/internal/protocol/problem"

// Suggest returns a command of barnabas for the cluster of this call, as a line for a shell.
func (c *Call) Suggest(arguments ...string) string {
	return problem.Remedy{Command: arguments}.CommandLine(c.Connection())
}
