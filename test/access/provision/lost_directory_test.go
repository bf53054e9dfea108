//go:build interop && release

package provision

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
)

// The steps are those of "If the directory of init is lost" in docs/operate/security/certificates.md, with restarts
// in place of the waits.
func TestNodesMoveToANewDirectoryOfInit(t *testing.T) {
	c := fixture.Init(t, 3, quick)
	c.Produce("orders", "a=1")
	fixture.Check(t, os.RemoveAll(c.Out))
	c.Init("--nodes", c.Addresses(3))
	for _, n := range c.Nodes {
		fixture.Check(t, os.RemoveAll(filepath.Join(c.Out, fmt.Sprint("node-", n.ID))))
	}
	c.Init()

	for _, n := range c.Nodes {
		for _, name := range []string{"node-ca.pem", "ca.pem"} {
			both := append(read(t, n.Home(), name), read(t, c.Out, fmt.Sprint("node-", n.ID), name)...)
			fixture.Check(t, os.WriteFile(filepath.Join(n.Home(), name), both, 0o600))
		}
	}
	c.Roll("")
	c.Copy("node.pem", c.Nodes...)
	c.Copy("server.pem", c.Nodes...)
	c.Roll("")
	c.Copy("*ca.pem", c.Nodes...)
	awaitLoaded(t, c)
	fixture.Equal(t, c.Login("admin", c.Password).Read("orders", 0), "0:a=1")
}
