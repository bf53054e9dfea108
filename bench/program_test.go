//go:build bench

package bench

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
)

// withoutFsync names no topic, which turns fsync off in every release.
const withoutFsync = "log.flush.visible.topics=no-such-topic"

// program is one of the systems that are compared: a binary of Barnabas or Kafka 4.4, and how it fsyncs.
type program struct {
	name       string
	binary     string // "" for Kafka
	properties []string
}

func (p program) isKafka() bool { return p.binary == "" }

// parseProgram takes PROGRAM, which has its defaults, PROGRAM:fsync or PROGRAM:no-fsync.
func parseProgram(t testing.TB, name string) program {
	path, mode, _ := strings.Cut(name, ":")

	modes := map[string][]string{"": nil, "fsync": {"log.flush.visible.topics=.*"}, "no-fsync": {withoutFsync}}
	if path == "kafka" {
		modes = map[string][]string{"": nil, "fsync": {"log.flush.interval.messages=1"}, "no-fsync": nil}
	}
	properties, known := modes[mode]
	if !known {
		t.Fatalf("system = %q, want PROGRAM, PROGRAM:fsync or PROGRAM:no-fsync", name)
	}
	if path == "kafka" {
		return program{name: name, properties: properties}
	}

	if !filepath.IsAbs(path) {
		path = filepath.Join("..", path) // make runs at the repository's root
	}
	binary, err := filepath.Abs(path)
	fixture.Check(t, err)
	binary, err = exec.LookPath(binary)
	fixture.Check(t, err)
	return program{name, binary, properties}
}
