package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/howto"
)

//go:generate go test -run TestPages . -update

var update = flag.Bool("update", false, "write docs/reference/commands and the list in docs/README.md")

// The pages of the commands that stand for Kafka's scripts come from internal/tool.
func TestPagesEqualTheHelp(t *testing.T) {
	for _, c := range localCommands(root()) {
		checkPage(t, "../../docs/reference/commands/"+c.Name+".md", c.Page())
	}
}

func TestPagesHaveAnIndex(t *testing.T) {
	var page strings.Builder
	page.WriteString("# Commands\n\nThis page is generated from the table of commands. " +
		"[The command line](../command-line.md) has the conventions that they share.\n" +
		"Invoked by the name in the last column, with or without `.sh`, a command behaves as that script of that Kafka release.\n")
	for _, task := range tasks {
		fmt.Fprintf(&page, "\n## %s\n\n| Command | Purpose | Kafka's script |\n|---|---|---|\n", task.title)
		for _, c := range commandsNamed(root(), task.all()) {
			script := ""
			if definition := tool.Find(c.Name()); definition != nil && definition.Script != "" {
				script = "`" + definition.Script + "` " + cmp.Or(definition.Release, cli.Version)
			}
			fmt.Fprintf(&page, "| [%s](%[1]s.md) | %s | %s |\n", c.Name(), c.Short, script)
		}
	}

	page.WriteString("\n## Common options\n\nEach command's page names those that it takes. " +
		"Kafka's own scripts lack `--output` and `--profile`, and the letters work only under the name `barnabas`.\n\n")
	page.WriteString(cli.SharedOptionsTable())
	checkPage(t, "../../docs/reference/commands/README.md", page.String())
}

func TestPagesListTheDailyTasks(t *testing.T) {
	const file, heading, most = "../../docs/README.md", "## How do I\n\n", 25
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(data), heading)
	_, after, _ := strings.Cut(rest, "\n\n")

	var entries []string
	for _, task := range howto.Tasks {
		if task.InManual {
			entries = append(entries, fmt.Sprintf("- [%s?](%s)", task.Phrase, strings.TrimPrefix(task.Page, "docs/")))
		}
	}
	if len(entries) > most {
		t.Errorf("the list has %d entries, want at most %d", len(entries), most)
	}
	checkPage(t, file, before+heading+strings.Join(entries, "\n")+"\n\n"+after)
}

func checkPage(t *testing.T, file, page string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if data, err := os.ReadFile(file); err != nil || string(data) != page {
		t.Errorf("%s is outdated; run go generate ./cmd/barnabas (%v)", file, err)
	}
}
