package main

import (
	"strings"
	"testing"
)

func TestEveryCommandIsListedUnderATask(t *testing.T) {
	for _, c := range root().Commands() {
		if c.GroupID == "" && c.Name() != "version" && c.Name() != "install-links" {
			t.Errorf("add %s to tasks", c.Name())
		}
	}
}

func TestVersionAndSynonyms(t *testing.T) {
	run := func(arg string) string {
		var out strings.Builder
		cmd := root()
		cmd.SetOut(&out)
		cmd.SetArgs([]string{arg})
		if err := cmd.Execute(); err != nil {
			return err.Error()
		}
		return out.String()
	}
	if got, want := run("version"), run("--version"); got != want {
		t.Errorf("version prints %q, --version %q", got, want)
	}
	for _, verb := range []string{"produce", "consume"} {
		if got := run(verb); !strings.HasSuffix(got, "did you mean console-"+verb+"r?") {
			t.Errorf("%s: %s", verb, got)
		}
	}
}
