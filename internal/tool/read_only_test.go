package tool

import (
	"io"
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
)

func TestOnlyReadingCommandsDefaultToLocalhost(t *testing.T) {
	for line, want := range map[string]string{
		"topics --list":                        cli.DefaultServer,
		"topics --list --bootstrap-server b:1": "b:1",
		"topics --list --zookeeper z:1":        "",
		"kafka-topics --list":                  "",
		"topics --delete --topic t":            "",
		"console-consumer --topic t":           cli.DefaultServer,
		"console-consumer --topic t --group g": "",
		"console-producer --topic t":           "",
		"decommission --broker 3":              cli.DefaultServer,
		"decommission --broker 3 --execute":    "",
		"features describe":                    cli.DefaultServer,
		"features disable --feature x":         "",
		"get-offsets --broker-list b:1":        "",
		"reassign-partitions --verify":         "", // removes throttles
		"consumer-groups --delete --group g":   "",
		"consumer-groups --describe --group g": cli.DefaultServer,
	} {
		words := strings.Fields(line)
		c, got := *Find(words[0]), "not run"
		c.Run = func(call *cli.Call) error { got = call.Args.Text("bootstrap-server"); return nil }
		_ = c.Execute(&cli.Call{Context: t.Context(), Script: words[0] == c.Script, Out: io.Discard, Err: io.Discard}, words[1:])
		if got != want {
			t.Errorf("%s connects to %q, want %q", line, got, want)
		}
	}
}
