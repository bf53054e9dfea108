//go:build interop

package install

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// A file stands for the journal's stream, and a socket of the test for systemd.
func TestTheJournalAndTheUnitsStatusHaveTheCauseOfAFailedStart(t *testing.T) {
	dir := t.TempDir()
	config := filepath.Join(dir, "server.properties")
	if err := os.WriteFile(config, []byte("num.partitions=many\nnum.io.threads=few\nunknown.key=1\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, command := range []string{"start", "server-start"} {
		socket := "@barnabas-test-" + real.FreePort(t)
		systemd := must(net.ListenPacket("unixgram", socket))(t)
		defer systemd.Close()
		journal := must(os.Create(filepath.Join(dir, command)))(t)
		defer journal.Close()
		stream := must(journal.Stat())(t).Sys().(*syscall.Stat_t)

		start := exec.Command(real.Binary(t), command, config)
		start.Dir = dir
		start.Stderr = journal
		start.Env = append(os.Environ(), "LOG_DIR="+dir, "NOTIFY_SOCKET="+socket, fmt.Sprintf("JOURNAL_STREAM=%d:%d", stream.Dev, stream.Ino))
		if err := start.Run(); err == nil {
			t.Fatalf("%s succeeded, want a failure", command)
		}

		lines := must(os.ReadFile(journal.Name()))(t)
		for _, want := range []string{`<3>.*num\.partitions`, `<3>.*num\.io\.threads`, `<4>.*unknown\.key`} {
			if !regexp.MustCompile(`(?m)^` + want).Match(lines) {
				t.Errorf("%s: no line matches %s:\n%s", command, want, lines)
			}
		}

		message := make([]byte, 4096)
		_ = systemd.SetDeadline(time.Now().Add(10 * time.Second))
		n, _, err := systemd.ReadFrom(message)
		if status := string(message[:n]); !strings.HasPrefix(status, "STATUS=failed: ") || !strings.Contains(status, "num.partitions") || strings.Contains(status, "\n") {
			t.Errorf("%s: notification = %q, %v; want one line with the cause", command, status, err)
		}
	}
}
