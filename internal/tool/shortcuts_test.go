package tool

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
)

// parsed runs a command line up to the command's own code, and returns nil if it is rejected before.
func parsed(t *testing.T, line string, more ...string) (got *cli.Call) {
	words := append(strings.Fields(line), more...)
	c := *Find(words[0])
	c.Run = func(call *cli.Call) error { got = call; return nil }
	_ = c.Execute(&cli.Call{Context: t.Context(), Script: words[0] == c.Script, Out: io.Discard, Err: io.Discard}, words[1:])
	return got
}

func TestOnlyReadingCreatingAndProducingDefaultToLocalhost(t *testing.T) {
	t.Setenv(cli.ServerVariable, "")
	for line, want := range map[string]string{
		"topics --list":                        cli.DefaultServer,
		"topics --list --bootstrap-server b:1": "b:1",
		"topics --list --zookeeper z:1":        "",
		"kafka-topics --list":                  "",
		"topics --delete --topic t":            "",
		"console-consumer --topic t":           cli.DefaultServer,
		"console-consumer --topic t --group g": cli.DefaultServer,
		"console-producer --topic t":           cli.DefaultServer,
		"kafka-console-producer --topic t":     "",
		"topics create --topic t":              cli.DefaultServer,
		"topics delete --topic t":              "",
		"rebalance execute":                    "",
		"why t":                                cli.DefaultServer,
		"decommission --broker 3":              cli.DefaultServer,
		"decommission --broker 3 --execute":    "",
		"features describe":                    cli.DefaultServer,
		"features disable --feature x":         "",
		"get-offsets --broker-list b:1":        "",
		"reassign-partitions --verify":         "", // removes throttles
		"consumer-groups --delete --group g":   "",
		"consumer-groups --describe --group g": cli.DefaultServer,
	} {
		if got := parsed(t, line).Args.Text("bootstrap-server"); got != want {
			t.Errorf("%s connects to %q, want %q", line, got, want)
		}
	}
}

func TestAnOmittedServerComesFromThePropertiesOrTheEnvironment(t *testing.T) {
	t.Setenv(cli.ServerVariable, "env:1")
	for _, c := range []struct{ line, property, want string }{
		{"topics list", "", "env:1"},
		{"topics list", "file:1", "file:1"},
		{"topics list --bootstrap-server flag:1", "file:1", "flag:1"},
		{"topics delete --topic t", "file:1", ""},
		{"kafka-topics --list", "", ""},
	} {
		call := parsed(t, c.line)
		got := call.Servers(call.Args.Text("bootstrap-server"), map[string]string{"bootstrap.servers": c.property})
		if got != c.want {
			t.Errorf("%+v connects to %q", c, got)
		}
	}
}

func TestActionsMayBeWords(t *testing.T) {
	for command, words := range actions {
		for _, word := range words {
			_, defined := Find(command).Option(word)
			if a := parsed(t, command+" "+word).Args; !defined || !a.Has(word) || len(a.Rest) > 0 {
				t.Errorf("%s %s is not --%[2]s", command, word)
			}
		}
	}
	for _, line := range []string{"kafka-topics delete", "topics --list delete", "topics --list --topic delete"} {
		if parsed(t, line).Args.Has("delete") {
			t.Errorf("%s deletes", line)
		}
	}
}

func TestOneNameMayFollowAnAction(t *testing.T) {
	for command, option := range operands {
		if !slices.Contains(actions[command], "delete") {
			continue
		}
		_, defined := Find(command).Option(option)
		a := parsed(t, command+" delete orders").Args
		if !defined || a.Text(option) != "orders" || !a.Has("delete") || a.Has("bootstrap-server") {
			t.Errorf("%s delete orders is not --delete --%s orders, without a default server", command, option)
		}
	}
	for _, line := range []string{"topics delete a b", "topics delete a --topic b", "consumer-groups list a", "configs describe a --user u"} {
		if parsed(t, line) != nil {
			t.Errorf("%s: an argument was ignored", line)
		}
	}
}

func TestUnitsBelongToOptionsThatExist(t *testing.T) {
	for key, unit := range units {
		command, name, _ := strings.Cut(key, " --")
		if o, _ := Find(command).Option(name); o.Unit != unit {
			t.Errorf("%s has the unit %v", key, o.Unit)
		}
	}
}

func TestAChangeRejectsAnOptionWithOtherDashesOrSpaces(t *testing.T) {
	changes := []string{
		"topics --delete --topic t", "topics --empty --topic t", "topics delete t", "delete-records", "consumer-groups --delete --group g",
		"consumer-groups --reset-offsets --group g --execute", "configs --alter --topic t", "share-groups --replay --group g",
	}
	for _, words := range [][]string{
		{"—dry-run"}, {"–dry-run"}, {"––dry–run"}, {"−−dry‑run"}, {"－－dry-run"}, {" --dry-run"}, {"\u00a0--dry-run"}, {"\u200b--dry-run"},
		{"--", "dry-run"}, {"--", "--dry-run"}, {"—", "dry-run"}, {"—dry", "run"}, {"dry run"}, {"dry-run"}, {"dryrun"}, {"—dry-run=true"},
		{"stray", "—dry-run"}, {"—output json"},
	} {
		for _, line := range changes {
			if parsed(t, line, words...) != nil {
				t.Errorf("%s %q runs, want a usage error", line, words)
			}
		}
		for _, line := range []string{"topics --describe --topic t", "consumer-groups --list", "kafka-topics --delete --topic t"} {
			if parsed(t, line, words...) == nil {
				t.Errorf("%s %q is rejected, want it to run", line, words)
			}
		}
	}

	for _, line := range []string{"topics delete dry-run", "topics --delete config", "topics --delete --topic t stray", "topics --delete --topic t —"} {
		if parsed(t, line) == nil {
			t.Errorf("%s is rejected, want it to run", line)
		}
	}
}

// A new command counts as one that changes something until onlyReads lists it.
func TestEveryPastedOptionOfEveryChangeIsRejected(t *testing.T) {
	for _, command := range Commands() {
		if command.OwnArgs { // they parse their own command lines
			continue
		}
		for _, action := range append([]string{""}, command.Actions...) {
			line := command.Name + " " + cmp.Or(action, command.DefaultAction)
			if command.OnlyReads != nil && command.OnlyReads(parsed(t, line).Args) {
				continue
			}
			for _, option := range command.Options {
				if parsed(t, line, "—"+option.Name) != nil {
					t.Errorf("%s —%s runs, want a usage error", line, option.Name)
				}
			}
		}
	}
}
