//go:build soak

package simulation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const mutationSwitch = `package %s

import "os"

var removedSafeguard = os.Getenv("BARNABAS_MUTATION")
`

// lockingPackages hold locks over disk operations, or wait for those that do.
var lockingPackages = []string{"api", "broker", "cluster", "config", "coordinator", "interbroker", "replica", "server", "service", "storage", "sys/admission"}

var importsSync = regexp.MustCompile(`(?m)^(\t|import )"sync"$`)

// useDurableLocks makes lockingPackages import testdata/sync.
func useDurableLocks(root string, sources map[string]string) error {
	sources[filepath.Join(root, "test/simulation/instrumented_test.go")] = "package simulation\n\nfunc init() { durableLocks = true }\n"
	for _, name := range lockingPackages {
		err := filepath.WalkDir(filepath.Join(root, "internal", name), func(file string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				return err
			}
			data, err := os.ReadFile(file)
			text := cmp.Or(sources[file], string(data))
			if importsSync.MatchString(text) {
				sources[file] = importsSync.ReplaceAllString(text, `$1"barnabas/test/simulation/testdata/sync"`)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// buildInstrumented compiles the simulation with durableLocks, and with all mutations selectable.
func buildInstrumented(t *testing.T) string {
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
	must(useDurableLocks(root, sources))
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
		t.Fatalf("building the mutant failed: %v\n%s", err, out)
	}
	return binary
}

// A simulation that finds nothing proves little, unless it finds known faults.
func TestRemovedSafeguardsAreFound(t *testing.T) {
	binary := buildInstrumented(t)
	for _, m := range mutations {
		if m.violates == "" {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			var out []byte
			for range 10 { // it may have other effects first
				cmd := exec.CommandContext(t.Context(), binary, "-test.run=^TestSimulation$", "-test.cpu=1")
				cmd.Env = append(os.Environ(), "BARNABAS_MUTATION="+m.name, "BARNABAS_SIMULATION_FIRST_SEED=random", "BARNABAS_SIMULATION_SEEDS=5000",
					"BARNABAS_SIMULATION_TIME=", "BARNABAS_SIMULATION_FAILURES=1", "BARNABAS_SIMULATION_FAULTS="+m.faults)
				var err error
				if out, err = cmd.CombinedOutput(); err == nil {
					break
				}
				if violation := regexp.MustCompile(`(violates|and) (` + m.violates + `): .*`).Find(out); violation != nil {
					t.Logf("found after %s: %s", regexp.MustCompile(`\d+ seeds from \d+`).Find(out), violation)
					return
				}
			}
			t.Fatalf("no violation of %s:\n%s", m.violates, out)
		})
	}
}

func TestCleanStopsBesideSlowDisks(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), buildInstrumented(t), "-test.run=^TestCleanStopsDuplicateNothing$")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the instrumented build has failed: %v\n%s", err, out)
	}
}

// TestSlowDisks runs the faults that need the instrumented build, among others.
func TestSlowDisks(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), buildInstrumented(t), "-test.run=^TestSimulation$", "-test.timeout=0")
	cmd.Env = append(os.Environ(), "BARNABAS_SIMULATION_FIRST_SEED=random", "BARNABAS_SIMULATION_SEEDS=2000",
		"BARNABAS_SIMULATION_FAULTS=slow-disk,hung-disk,kill,restart,power-loss,partition")
	if seed := os.Getenv("BARNABAS_SIMULATION_SLOW_SEED"); seed != "" {
		cmd.Args = append(cmd.Args, "-test.count=20", "-test.failfast")
		cmd.Env = append(cmd.Env, "BARNABAS_SIMULATION_FIRST_SEED="+seed, "BARNABAS_SIMULATION_SEEDS=1")
	}
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
}
