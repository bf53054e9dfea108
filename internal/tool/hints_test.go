package tool

import (
	"io"
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
)

// advice returns what a command line says that is rejected before it connects.
func advice(t *testing.T, line string) string {
	var said strings.Builder
	words := strings.Fields(line)
	if Find(words[0]).Execute(&cli.Call{Context: t.Context(), Out: io.Discard, Err: &said}, words[1:]) == nil {
		t.Fatalf("%s succeeds, want a usage error", line)
	}
	return said.String()
}

// The lines are what users of rpk and kcat try first. The advice must be enough for a second attempt.
func TestAMistakeGetsACommandForTheClusterInUse(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv(cli.ServerVariable, "127.0.0.1:2")
	profile, _ := cli.NewProfile("test")
	profile.Properties = map[string]string{"bootstrap.servers": "127.0.0.1:3"}
	if err := profile.Save(); err != nil {
		t.Fatal(err)
	}

	for line, want := range map[string]string{
		"topics add-partitions orders --num 3":             "barnabas topics alter TOPIC -p COUNT",
		"topics alter orders -n 3":                         "barnabas topics alter TOPIC -p COUNT",
		"topics alter-config orders --set retention.ms=1d": "barnabas topics alter TOPIC -c NAME=VALUE",
		"topics alter orders --set retention.ms=1d":        "barnabas topics alter TOPIC -c NAME=VALUE",
		"topics alter orders --retention 7d":               "barnabas topics alter TOPIC -c retention.ms=7d",
		"topics delete a b":                                "barnabas topics delete a,b",
		"topics purge orders":                              "barnabas topics empty TOPIC",
		"configs unset orders retention.ms":                "barnabas configs alter TOPIC --delete-config NAME",
		"groups seek billing --to start":                   "barnabas groups reset-offsets GROUP --to-earliest --execute",
		"groups rewind billing":                            "barnabas groups reset-offsets GROUP --to-earliest --execute",
	} {
		for typed, named := range map[string]string{
			"":                                    "--bootstrap-server 127.0.0.1:2",
			"-b 127.0.0.1:1":                      "--bootstrap-server 127.0.0.1:1",
			"--profile=test":                      "--profile test",
			"-b 127.0.0.1:1 --command-config a.p": "--bootstrap-server 127.0.0.1:1 --command-config a.p",
		} {
			if said := advice(t, line+" "+typed); !strings.Contains(said, want+" "+named) {
				t.Errorf("%s %s says %q, want %q", line, typed, said, want+" "+named)
			}
		}
	}
}

func TestTheExampleInAUsageErrorIsForTheClusterInUse(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, line := range []string{"topics alter orders", "topics create", "groups reset-offsets billing --execute", "configs set orders retention.ms"} {
		said := advice(t, line+" -b 127.0.0.1:1")
		if !strings.HasSuffix(said, " --bootstrap-server 127.0.0.1:1\n") || strings.Contains(said, "localhost") || strings.Contains(said, "--profile") {
			t.Errorf("%s says %q, want an example for 127.0.0.1:1 alone", line, said)
		}
	}
}
