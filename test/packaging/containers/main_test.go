//go:build containers

package containers

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

const timeout = 6 * time.Minute

func TestMain(m *testing.M) {
	flag.Parse()
	onlyBuilds := flag.Lookup("test.run").Value.String() == "^TestPreviousReleaseIsBuilt$"
	if os.Getenv("BARNABAS_CLUSTER") == "" && !onlyBuilds { // kubectl and docker might reach somebody's own
		fmt.Fprintln(os.Stderr, `these tests run only inside the cluster of "make test-containers"`)
		os.Exit(2)
	}
	m.Run()
}

// shell runs commands as an operator types them, in the root of the repository.
type shell struct {
	*testing.T
	env []string
}

func (s shell) try(command string) (output string, err error) {
	s.Helper()
	cmd := exec.Command("bash", "-e", "-o", "pipefail", "-c", command)
	cmd.Env = append(os.Environ(), s.env...)
	stdout, stderr, err := real.Try(s.T, timeout, cmd)
	return stdout + stderr, err
}

func (s shell) run(command string) string {
	s.Helper()
	began := time.Now()
	out, err := s.try(command)
	if err != nil {
		s.Fatalf("command %q failed: %v\n%s", command, err, out)
	}
	s.Logf("%5.1f s: %s", time.Since(began).Seconds(), command)
	return out
}

func (s shell) prints(command, want string) {
	s.Helper()
	if out := s.run(command); !strings.Contains(out, want) {
		s.Fatalf("the output of %q lacks %q:\n%s", command, want, out)
	}
}

func (s shell) fails(command, want string) {
	s.Helper()
	if out, err := s.try(command); err == nil || !strings.Contains(out, want) {
		s.Errorf("%s: %v, want an error with %q:\n%s", command, err, want, out)
	}
}

// await repeats a command until it succeeds and prints want.
func (s shell) await(command, want string) {
	s.Helper()
	began := time.Now()
	for pace := time.Tick(time.Second); ; <-pace {
		out, err := s.try(command)
		if err == nil && strings.Contains(out, want) {
			s.Logf("%5.1f s: %s", time.Since(began).Seconds(), command)
			return
		}
		if time.Since(began) > timeout/2 {
			s.Fatalf("timed out repeating %q: error = %v, want %q in:\n%s", command, err, want, out)
		}
	}
}
