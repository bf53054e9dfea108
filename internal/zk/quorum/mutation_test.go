//go:build soak

package quorum

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// mutations each remove one invariant, by replacing text in a build overlay. REMOVED is
// true while the mutation is selected. internal/lint/lists checks that each text exists.
var mutations = []struct {
	invariant, file, old, new string
	test, failure             string
}{
	{
		invariant: "1",
		file:      "../keeper/replica.go",
		old:       "return encodeBatch(b, digest)",
		new: `local := REMOVED
		for _, t := range b.txns { local = local && (t.zxid == 0 || t.failed() || t.onlyChecks()) }
		if local { r.step(func(c *core, now time.Time) { c.committed(b, now) }); return nil }
		return encodeBatch(b, digest)`,
		test:    "Linearizable",
		failure: "not linearizable",
	},
	{
		invariant: "2",
		file:      "member.go",
		old:       "m.n.replica.Follow() // invariant 2",
		new:       "if !(REMOVED) { m.n.replica.Follow() }",
		test:      "DeposedLeader/write",
		failure:   "the deposed leader responded",
	},
	{
		invariant: "3",
		file:      "../keeper/session.go",
		old:       "if !c.replicated {",
		new:       "if !c.replicated || REMOVED {",
		test:      "Linearizable",
		failure:   "reported as expired",
	},
	{
		invariant: "6",
		file:      "node.go",
		old:       "member, err := vfs.Exists(",
		new:       "if REMOVED { self.Dir = uint64(self.NodeID) }\nmember, err := vfs.Exists(",
		test:      "WipedVoterCannotElect",
		failure:   "/committed through machine",
	},
}

func TestRemovedInvariantsAreFound(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, replace := t.TempDir(), map[string]string{}
	overlay := func(file, text string) {
		file, err := filepath.Abs(file)
		must(err)
		replace[file] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		must(os.WriteFile(replace[file], []byte(text), 0o644))
	}
	for _, pkg := range []string{"keeper", "quorum"} {
		overlay("../"+pkg+"/mutation.go", "package "+pkg+"\nimport \"os\"\nvar removedInvariant = os.Getenv(\"BARNABAS_MUTATION\")\n")
	}
	for _, m := range mutations {
		source, err := os.ReadFile(m.file)
		must(err)
		if n := strings.Count(string(source), m.old); n != 1 {
			t.Fatalf("%s has %q %d times: adapt the mutation", m.file, m.old, n)
		}
		overlay(m.file, strings.Replace(string(source), m.old, strings.Replace(m.new, "REMOVED", fmt.Sprintf("removedInvariant == %q", m.invariant), 1), 1))
	}
	list, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "mutant")
	must(os.WriteFile(list, encodeJSON(map[string]any{"Replace": replace}), 0o644))
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", list, "-o", binary).CombinedOutput(); err != nil {
		t.Fatalf("building the mutant failed: %v\n%s", err, out)
	}
	for _, m := range mutations {
		t.Run("invariant "+m.invariant, func(t *testing.T) {
			var out []byte
			for seed := 1; seed <= 200; seed++ {
				cmd := exec.CommandContext(t.Context(), binary, "-test.run="+m.test)
				cmd.Env = append(os.Environ(), "BARNABAS_MUTATION="+m.invariant, "BARNABAS_QUORUM_SEEDS=1", fmt.Sprint("BARNABAS_QUORUM_FIRST_SEED=", seed))
				out, _ = cmd.CombinedOutput() // it is meant to fail
				if found := regexp.MustCompile(".*" + m.failure + ".*").Find(out); found != nil {
					t.Logf("found in run %d: %s", seed, found)
					return
				}
			}
			t.Fatalf("no run failed with %q; the last:\n%s", m.failure, out)
		})
	}
}
