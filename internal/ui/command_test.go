package ui

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
)

var update = flag.Bool("update", false, "write docs/reference/commands/ui.md")

func TestCommandPageIsCurrent(t *testing.T) {
	const file = "../../docs/reference/commands/ui.md"
	if *update {
		if err := os.WriteFile(file, []byte(Command().Page()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if data, err := os.ReadFile(file); err != nil || string(data) != Command().Page() {
		t.Errorf("%s is out of date; run go generate ./internal/ui (%v)", file, err)
	}
}

func TestTheCommandTakesItsServersFromTheClientProperties(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte("bootstrap.servers=no port\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	// An invalid address shows which one was chosen, without a connection.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out strings.Builder
	err := Command().Execute(&cli.Call{Context: ctx, Out: &out, Err: &out}, []string{"--listen", "127.0.0.1:0", "--command-config", file})
	if want := `bootstrap servers "no port"`; err == nil || !strings.Contains(out.String(), want) {
		t.Errorf("ui command = %v, %q; want a failure that says %s", err, out.String(), want)
	}
}
