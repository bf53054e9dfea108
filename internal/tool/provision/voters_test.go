package provision

import (
	"strings"
	"testing"
)

func TestAVoterIsForgottenOnceAnotherIsPromoted(t *testing.T) {
	const auth = controllerAuthKey + "=required"
	s := newSite(t, "--nodes a,b,c,d")
	s.has("node-4/server.properties", auth)
	s.rejects("--remove c", "--promote")
	s.rejects("--promote e", "is not a node")

	// Release 0.7.0 gave a broker no such line.
	s.write("node-4/server.properties", strings.Replace(s.files()["node-4/server.properties"], auth+"\n", "", 1))
	s.run("--promote d")
	s.has("node-4/server.properties", auth, "process.roles=broker,controller")
	s.changes("--promote d")

	s.run("--remove c")
	s.has("node-1/server.properties", "controller.quorum.voters=1@a:9093,2@b:9093,4@d:9093")
	s.rejects("--remove a", "is a voter")
}
