//go:build soak

package simulation

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// mutations each remove one safeguard, by inserting code after a line of the
// product in a build overlay. REMOVED is true while the mutation is selected.
var mutations = []struct {
	name, file, after, insert string
	violates                  string // a pattern; empty for a further part of the previous mutation
}{
	{
		name:     "rejoin-rule", // a broker that has lost data registers while its ISRs have other members
		file:     "internal/cluster/membership/rejoin.go",
		after:    "rep := replicas[i]",
		insert:   "if REMOVED && len(s.ISR) > 1 { continue }",
		violates: durability + "|" + agreement,
	},
	{
		name:     "independent-overrides", // one bad key cancels all overrides of a topic
		file:     "internal/config/cleanup.go",
		after:    "t, err := b.Topic(overrides)",
		insert:   "if REMOVED && err != nil { return b.topicDefault, err }",
		violates: retention + "|" + durability,
	},
	{
		name:     "barrier-before-read", // decisions rest on stale ZooKeeper reads
		file:     "internal/zk/zookeeper/barrier.go",
		after:    "func (c *Client) Barrier(ctx context.Context) error {",
		insert:   "if REMOVED { return nil }",
		violates: retention + "|" + durability,
	},
	{
		name:   "barrier-before-read", // a config that seems to be missing would suspend cleanup, and mask it
		file:   "internal/cluster/dynconfig/topics.go",
		after:  "s.err = errNoConfig",
		insert: "if REMOVED { s.err = nil }",
	},
	{
		name:     "safe-election", // the last member of an ISR leads although it has lost data
		file:     "internal/cluster/membership/rejoin.go",
		after:    "rep := replicas[i]",
		insert:   "if REMOVED && len(s.ISR) == 1 { continue }",
		violates: durability + "|" + agreement,
	},
	{
		name:     "missed-tombstones", // a returning, new or rolled-back replica appends across expired tombstones
		file:     "internal/replica/compaction.go",
		after:    "func (p *Partition) rewind(log *storage.Log, leader wire.Compaction) error {",
		insert:   "if REMOVED { return nil }",
		violates: compaction + "|" + atomicity + "|" + liveness,
	},
}

const mutationSwitch = `package %s

import "os"

var removedSafeguard = os.Getenv("BARNABAS_MUTATION")
`

// buildMutant compiles the simulation once, with all mutations selectable.
func buildMutant(t *testing.T) string {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	root, err := filepath.Abs("../..")
	must(err)
	sources := map[string]string{}
	for _, m := range mutations {
		file := filepath.Join(root, m.file)
		if sources[file] == "" {
			data, err := os.ReadFile(file)
			must(err)
			sources[file] = string(data)
		}
		if n := strings.Count(sources[file], m.after); n != 1 {
			t.Fatalf("%s has %q %d times: adapt the mutation %s", m.file, m.after, n, m.name)
		}
		code := strings.Replace(m.insert, "REMOVED", fmt.Sprintf("removedSafeguard == %q", m.name), 1)
		sources[file] = strings.Replace(sources[file], m.after, m.after+"\n"+code, 1)
		sources[filepath.Join(filepath.Dir(file), "mutation.go")] = fmt.Sprintf(mutationSwitch, filepath.Base(filepath.Dir(file)))
	}
	dir, replace := t.TempDir(), map[string]string{}
	for file, text := range sources {
		name := filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		replace[file] = name
		must(os.WriteFile(name, []byte(text), 0o644))
	}
	overlay, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "mutant")
	data, err := json.Marshal(map[string]any{"Replace": replace})
	must(err)
	must(os.WriteFile(overlay, data, 0o644))
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}

// A simulation that finds nothing proves little, unless it finds known faults.
func TestRemovedSafeguardsAreFound(t *testing.T) {
	binary := buildMutant(t)
	for _, m := range mutations {
		if m.violates == "" {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), binary, "-test.run=^TestSimulation$", "-test.cpu=1")
			cmd.Env = append(os.Environ(), "BARNABAS_MUTATION="+m.name, "BARNABAS_SIMULATION_FIRST_SEED=random",
				"BARNABAS_SIMULATION_SEEDS=5000", "BARNABAS_SIMULATION_TIME=", "BARNABAS_SIMULATION_FAILURES=1")
			out, _ := cmd.CombinedOutput() // it is meant to fail
			violation := regexp.MustCompile(`(violates|and) (` + m.violates + `): .*`).Find(out)
			seeds := regexp.MustCompile(`\d+ seeds from \d+`).Find(out)
			if violation == nil || seeds == nil {
				t.Fatalf("no violation of %s:\n%s", m.violates, out)
			}
			t.Logf("found after %s: %s", seeds, violation)
		})
	}
}
