package real

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// HAProxy returns a command that runs Debian's HAProxy in the foreground, with the text of its configuration.
func HAProxy(t testing.TB, configuration string) *exec.Cmd {
	t.Helper()
	program := need(t, "HAProxy", filepath.Join(Cache(), "haproxy", "usr", "sbin", "haproxy"))

	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	writeFile(t, file, configuration)

	// Without a limit, it allocates tables for as many connections as the process may have descriptors.
	return exec.Command(program, "-db", "-n", "200", "-f", file)
}
