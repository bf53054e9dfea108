package main

import (
	"regexp"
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

func TestHelpOpensWithDailyWork(t *testing.T) {
	help, err := run("--help")
	firstSection := regexp.MustCompile(`\[command\]\n\nDaily work:\n(  .*\n){13}\n`)
	if err != nil || !firstSection.MatchString(help) || !strings.HasSuffix(help, dailyExamples) {
		t.Errorf("%v\n%s", err, help)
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
		if got := run(verb + "r"); !strings.HasSuffix(got, "did you mean "+verb+"?") {
			t.Errorf("%s: %s", verb, got)
		}
	}
}
