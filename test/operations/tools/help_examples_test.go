//go:build interop

package tools

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/restproxy"
	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
	"barnabas/internal/ui"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// exampleShell runs the examples of the help as a user would: in a shell, in a directory of its
// own, with barnabas on the PATH. Its cluster is the default one, and also the profile "prod".
type exampleShell struct {
	t   *testing.T
	dir string
	env []string
	// replacements are pairs of a text in the examples and what stands for it in this test.
	replacements []string

	mu  sync.Mutex
	ran map[string]bool // by example
}

// newExampleShell returns a shell for the examples of some commands. The test fails unless it runs them all.
func newExampleShell(t *testing.T, bootstrap string, commands []string) *exampleShell {
	home, config := t.TempDir(), t.TempDir()
	fixture.Check(t, os.Symlink(real.Binary(t), filepath.Join(home, "barnabas")))
	s := &exampleShell{
		t: t, dir: t.TempDir(), ran: map[string]bool{}, replacements: []string{cli.DefaultServer, bootstrap},
		env: append(os.Environ(), "PATH="+home+":"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+config, cli.ServerVariable+"="+bootstrap),
	}

	profiles := filepath.Join(config, "barnabas", "profiles")
	fixture.Check(t, os.MkdirAll(profiles, 0o700))
	fixture.Check(t, os.WriteFile(filepath.Join(profiles, "prod.properties"), []byte("bootstrap.servers="+bootstrap+"\n"), 0o600))

	t.Cleanup(func() {
		for _, name := range commands {
			for _, action := range commandNamed(name).Actions {
				for _, example := range action.Examples {
					if !s.ran[example] && !t.Failed() && !t.Skipped() {
						t.Errorf("the test did not run the example %q", example)
					}
				}
			}
		}
	})
	return s
}

func commandNamed(name string) *cli.Command {
	switch name {
	case "ui":
		return ui.Command()
	case "rest-proxy":
		return restproxy.Command()
	}
	return tool.Find(name)
}

// examplesOf returns the examples of an action, such as "topics create" or "status".
func (s *exampleShell) examplesOf(path string) []string {
	s.t.Helper()
	name, word, _ := strings.Cut(path, " ")
	if command := commandNamed(name); command != nil && command.Action(word) != nil {
		return command.Action(word).Examples
	}
	s.t.Fatalf("there is no action %q", path)
	return nil
}

// runExamples runs all examples of some actions in order. Each must succeed.
func (s *exampleShell) runExamples(paths ...string) {
	s.t.Helper()
	for _, path := range paths {
		for _, example := range s.examplesOf(path) {
			s.succeeds(example)
		}
	}
}

// command returns the process of an example, or of another shell line. It is for those that do not end by themselves.
func (s *exampleShell) command(ctx context.Context, line string) *exec.Cmd {
	s.mu.Lock()
	s.ran[line] = true
	s.mu.Unlock()

	// Without exec, a signal would end only the shell.
	if strings.HasPrefix(line, "barnabas ") && !strings.ContainsAny(line, "|&;") {
		line = "exec " + line
	}
	cmd := exec.CommandContext(ctx, "sh", "-ec", strings.NewReplacer(s.replacements...).Replace(line))
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.dir, s.env, time.Second
	return cmd
}

// try runs a shell line, and returns both its streams and its exit status.
func (s *exampleShell) try(line string) (output string, status int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Minute)
	defer cancel()

	cmd := s.command(ctx, line)
	text, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		s.t.Fatalf("running %q failed: %v", line, err)
	}
	return string(text), cmd.ProcessState.ExitCode()
}

// succeeds runs a shell line that must exit with 0 and print some texts.
func (s *exampleShell) succeeds(line string, parts ...string) string {
	s.t.Helper()
	return s.exits(0, line, parts...)
}

// exits is succeeds for any status.
func (s *exampleShell) exits(want int, line string, parts ...string) string {
	s.t.Helper()
	output, status := s.try(line)
	lacksPart := slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(output, part) })
	if status != want || lacksPart {
		s.t.Fatalf("%s exits with %d, want %d and %q:\n%s", line, status, want, parts, output)
	}
	return output
}

// testedCommands are the commands whose examples some test of this package runs.
var testedCommands []string

// examplesTested declares the commands of one test, and returns them for newExampleShell.
func examplesTested(commands ...string) []string {
	testedCommands = append(testedCommands, commands...)
	return commands
}

func TestEveryCommandHasATestOfItsExamples(t *testing.T) {
	for _, command := range append(slices.Clone(tool.Commands()), ui.Command(), restproxy.Command()) {
		if !slices.Contains(testedCommands, command.Name) {
			t.Errorf("no test runs the examples of %s; see examplesTested", command.Name)
		}
	}
}
