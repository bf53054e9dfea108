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

func TestAPromotionCanBeUndone(t *testing.T) {
	s := newSite(t, "--nodes a,b,c,d")
	want := s.inUse()
	s.rejects("--demote c", "which the quorum needs")

	s.run("--promote d")
	if out := s.run("--demote d"); !strings.Contains(out, "remove-controller --controller-id 4") {
		t.Errorf("got %s, want the command that removes the voter", out)
	}
	s.changes("--demote d")
	for name, got := range s.inUse() {
		if got != want[name] {
			t.Errorf("contents of %s after the demotion = %s, want %s", name, got, want[name])
		}
	}
}
