package problem

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestAShellReadsTheCommandLineAsItsArguments(t *testing.T) {
	remedy := Remedy{Command: []string{"consumer-groups", "--group", "it's $HOME; *", ""}}
	line := remedy.CommandLine(Connection{BootstrapServer: "[::1]:9092", CommandConfig: "my admin.properties"})
	out, err := exec.Command("sh", "-c", `printf '%s\n' `+line).Output()
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"barnabas", "consumer-groups", "--group", "it's $HOME; *", "",
		"--bootstrap-server", "[::1]:9092", "--command-config", "my admin.properties",
	}
	if got := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n"); !slices.Equal(got, want) {
		t.Errorf("the shell splits %s into %q, want %q", line, got, want)
	}
}

func TestAnOfflineCommandGetsNoConnectionOptions(t *testing.T) {
	remedy := Remedy{Command: []string{"set-aside", "list"}, Offline: true}
	if got := remedy.CommandLine(Connection{BootstrapServer: "localhost:9092", CommandConfig: "admin.properties"}); got != "barnabas set-aside list" {
		t.Errorf(`command line = %q, want "barnabas set-aside list"`, got)
	}
}

func TestAdviceBeginsWithTheLoss(t *testing.T) {
	remedy := Remedy{Loss: "Offsets 3 to 9 are dropped.", Text: "Accept the loss."}
	if got := remedy.Advice(); got != "This can lose data. Offsets 3 to 9 are dropped. Accept the loss." {
		t.Errorf("advice = %q, want the warning of data loss, then the loss, then the text", got)
	}
}
