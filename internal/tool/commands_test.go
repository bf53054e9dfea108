package tool

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
)

func TestCommandsAreFoundByTheirScripts(t *testing.T) {
	for _, name := range []string{"topics", "kafka-topics", "kafka-topics.sh", "zookeeper-shell.sh"} {
		if Find(name) == nil {
			t.Errorf("%s is not found", name)
		}
	}
	if Find("nope") != nil {
		t.Error(`Find("nope") returned a command, want nil`)
	}
	seen := map[string]bool{}
	for _, c := range Commands() {
		for _, o := range append(slices.Clone(c.Options), cli.CommonOptions...) {
			if key := c.Name + " " + o.Name; seen[key] {
				t.Errorf("option twice: %s", key)
			} else {
				seen[key] = true
			}
		}
	}
}

func TestCompletionKnowsOptionsValuesAndFiles(t *testing.T) {
	c := Find("configs")
	if got, _ := c.Complete(t.Context(), []string{"--entity-type"}, "b"); !slices.Equal(got, []string{"brokers", "broker-loggers"}) {
		t.Errorf("completions of --entity-type b = %q, want brokers and broker-loggers", got)
	}
	if got, _ := c.Complete(t.Context(), nil, "--entity-t"); len(got) != 1 || !strings.HasPrefix(got[0], "--entity-type\t") {
		t.Errorf("completions of --entity-t = %q, want only --entity-type with its description", got)
	}
	if got, files := c.Complete(t.Context(), []string{"--command-config"}, "c"); got != nil || !files {
		t.Errorf("completions of --command-config = %q, files = %t; want only files", got, files)
	}
}

var update = flag.Bool("update", false, "write docs/reference/commands")

func TestPagesAreThoseOfTheDefinitions(t *testing.T) {
	dir := filepath.Join("..", "..", "docs", "reference", "commands")
	for _, c := range Commands() {
		file := filepath.Join(dir, c.Name+".md")
		if *update {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(c.Page()), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		data, err := os.ReadFile(file)
		if err != nil || string(data) != c.Page() {
			t.Errorf("%s is not what the definition says; run go generate ./internal/tool (%v)", file, err)
		}
	}
}
