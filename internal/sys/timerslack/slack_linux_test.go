package timerslack

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A server's threads, those of Go's runtime too, let their timers be late by a
// millisecond, and the process is the one that was started.
func TestTimersOfAServerAreCalm(t *testing.T) {
	const child = "BARNABAS_TEST_CHILD"
	if os.Getenv(child) != "" {
		Raise()
		threads, _ := filepath.Glob("/proc/self/task/*")
		for _, thread := range threads {
			slack, err := os.ReadFile("/proc/" + filepath.Base(thread) + "/timerslack_ns")
			if err == nil { // other threads' needs CAP_SYS_NICE
				fmt.Printf("pid %d slack %s", os.Getpid(), slack)
			}
		}
		os.Exit(0)
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	want := fmt.Sprintf("pid %d slack %d", cmd.Process.Pid, timerSlack)
	for _, line := range lines {
		if line != want {
			t.Errorf("reported process and timer slack = %q, want %q", line, want)
		}
	}
}
