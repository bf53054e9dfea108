package tool

import (
	"context"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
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

		"topics delete t --dry-run":                      cli.DefaultServer,
		"schemas set-compatibility --level NONE":         "",
		"schemas accept-loss":                            "",
		"topics delete-key t k":                          "",
		"topics alter t -c k=v":                          "",
		"groups describe g":                              cli.DefaultServer,
		"groups delete g":                                "",
		"groups reset-offsets g --to-earliest":           cli.DefaultServer,
		"groups reset-offsets g --to-earliest --execute": "",
		"consume t --group g":                            cli.DefaultServer,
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
			t.Errorf("%+v: servers = %q, want %q", c, got, c.want)
		}
	}
}

func TestActionsMayBeWords(t *testing.T) {
	for _, command := range Commands() {
		for _, word := range command.ActionWords() {
			if _, isOption := command.Option(word); !isOption {
				continue
			}
			if a := parsed(t, command.Name+" "+word).Args; !a.Has(word) || len(a.Rest) > 0 {
				t.Errorf("%s %s: parsed arguments = %+v, want only --%s", command.Name, word, a, word)
			}
		}
	}
	for _, line := range []string{"kafka-topics delete", "topics --list delete", "topics --list --topic delete"} {
		if parsed(t, line).Args.Has("delete") {
			t.Errorf("%q is parsed as --delete, want the word not taken for an action", line)
		}
	}
}

func TestOneNameMayFollowAnAction(t *testing.T) {
	for command, option := range map[string]string{
		"topics": "topic", "groups": "group", "consumer-groups": "group", "share-groups": "group", "streams-groups": "group",
	} {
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

func TestTheRestOfAValueIsNotTakenForAName(t *testing.T) {
	for _, line := range []string{
		"topics create t -c retention.ms=30 days", "topics create -c retention.ms=30 days t", "topics create t --config=retention.bytes=10 GB",
		"topics create t -c retention.ms=7 d", "topics create -c cleanup.policy=compact, delete t",
		"topics create -c retention.ms=30 hours", "topics create -c cleanup.policy=compact, delete", "topics create a b -p3 -c segment.ms=1 Hour -r 1",
	} {
		if parsed(t, line) != nil {
			t.Errorf("%s runs, want a usage error", line)
		}
	}

	for _, line := range []string{
		"topics create a days -c k=1", "topics create -c k=1 a b", "topics create a -p 3 b", "topics create a --if-not-exists days",
		"topics create -p 3 days", "topics create a -c k=1 -- days", "kafka-topics --create --topic t --config k=30 days",
		"topics create --replication-factor 1 min yn", "topics create zn --partitions 1 weeks", "topics create a -c retention.ms=1000 b",
		"topics create hours -c retention.ms=30", "topics create a -c retention.ms=30d hours", "topics create a -c min.insync.replicas=1 days",
		"topics alter -c retention.ms=30 hours", "topics create -b h:1, a",
	} {
		if parsed(t, line) == nil {
			t.Errorf("%s is rejected, want it to run", line)
		}
	}
}

func TestVersionWithAValueIsNoSuccess(t *testing.T) {
	for line, want := range map[string]string{
		"schemas check s -f s.avsc --version 1":    "--schema-version",
		"schemas delete s --version=2":             "--schema-version",
		"schemas describe --version latest s":      "--schema-version",
		"schemas --delete --subject s --version":   "--schema-version",
		"features upgrade --feature x --version 2": "takes no value",
		"storage format --version=3.9":             "takes no value",

		"schemas --version": "", "topics list --version": "", "topics --version list": "", "kafka-topics --version 1": "",
	} {
		var out, said strings.Builder
		words := strings.Fields(line)
		command := Find(words[0])
		err := command.Execute(&cli.Call{Context: t.Context(), Script: words[0] == command.Script, Out: &out, Err: &said}, words[1:])

		printsVersion := err == nil && out.String() == cli.Version+"\n"
		if printsVersion != (want == "") || !strings.Contains(said.String(), want) {
			t.Errorf("%s prints %q and %q (%v), want the version, or else an error with %q", line, out.String(), said.String(), err, want)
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

func TestEveryPastedOptionOfEveryChangeIsRejected(t *testing.T) {
	for _, command := range Commands() {
		if command.OwnArgs { // they parse their own command lines
			continue
		}
		for _, action := range command.Actions {
			line := command.Name + " " + action.Word
			if action.EffectOn(parsed(t, line).Args) == cli.Reads {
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

func TestEveryActionIsDefinedInFull(t *testing.T) {
	for _, command := range Commands() {
		if len(command.Actions) == 0 {
			t.Errorf("%s has no action", command.Name)
		}

		var used []string
		for _, action := range command.Actions {
			path := strings.TrimSpace(command.Name + " " + action.Word)
			_, isOption := command.Option(action.Word)
			if len(action.Examples) == 0 || action.Word != "" && !strings.HasSuffix(action.Summary, ".") || action.Default && !isOption {
				t.Errorf("%s = %+v, want an example, a sentence, and an option if it is the default", path, action)
			}

			names := slices.Concat(action.Options, action.Rare, slices.Collect(maps.Keys(action.Texts)), strings.Fields(action.Operand+" "+action.Pairs))
			for _, name := range names {
				if option, _ := command.Option(name); option.Name != name {
					t.Errorf("%s names --%s, which the command lacks", path, name)
				}
			}
			used = append(append(used, names...), action.Word)
		}

		for _, option := range command.Options {
			if !slices.Contains(used, option.Name) && !cli.IsShared(option.Name) {
				t.Errorf("%s --%s belongs to no action", command.Name, option.Name)
			}
			if !strings.HasSuffix(option.Text, ".") || strings.Contains(option.Arg, " ") {
				t.Errorf("%s --%s has the text %q and the value %q, want sentences and one word", command.Name, option.Name, option.Text, option.Arg)
			}
		}
	}
}

func TestAnActionWithoutCodeSendsNoRequest(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	// A connection ends the command that has made it.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { // ends with the listener
		if conn, err := listener.Accept(); err == nil {
			cancel()
			conn.Close()
		}
	}()

	for _, line := range []string{
		"topics --topic t", "consumer-groups --group g", "share-groups --group g", "streams-groups --group g", "configs --topic t",
		"features --feature x=1", "restore --topic t",
	} {
		words := append(strings.Fields(line), "unwritten", "-b", listener.Addr().String())
		c := *Find(words[0])
		if _, isOption := c.Option(c.ActionWords()[0]); isOption {
			c.Options = append(slices.Clone(c.Options), cli.Option{Name: "unwritten"})
		}
		c.Actions = append(slices.Clone(c.Actions), cli.Action{Word: "unwritten"})

		err := c.Execute(&cli.Call{Context: ctx, Out: io.Discard, Err: io.Discard}, words[1:])
		if err == nil || ctx.Err() != nil {
			t.Fatalf("%s unwritten: error %v and connected = %t, want an error without a connection", line, err, ctx.Err() != nil)
		}
	}
}

func TestNoTwoOptionsOfACommandShareAName(t *testing.T) {
	for _, command := range Commands() {
		for _, option := range slices.Concat(command.Options, cli.CommonOptions) {
			for _, name := range append(strings.Fields(option.Short), option.Aliases...) {
				if found, ok := command.Option(name); ok && found.Name != option.Name {
					t.Errorf("%s -%s is --%s, want --%s", command.Name, name, found.Name, option.Name)
				}
			}
		}
	}
}

func TestShortFormsMeanTheirLongOnes(t *testing.T) {
	for short, long := range map[string]string{
		"topics ls -b h:1 -o json":          "topics --list --bootstrap-server h:1 --output json",
		"topics ls --brokers h:1 -ojson":    "topics --list --bootstrap-server h:1 --output json",
		"topics rm a,b -y":                  "topics --delete --topic a,b --yes",
		"topics create a b -p3 -r 2 -c k=v": "topics --create --topic a --topic b --partitions 3 --replication-factor 2 --config k=v",
		"consume t -g g":                    "consume --topic t --group g",
		"consume t -p 1 -f":                 "consume --topic t --partition 1 --follow",
		"produce t -k 1 -H a=b -H c=d -K :": "produce --topic t --key 1 --header a=b --header c=d --key-separator :",
		"produce -t t -K: -H h=v":           "produce --topic t --key-separator : --header h=v",
		`produce t -K\t`:                    `produce --topic t --key-separator \t`,
		"consume -t t":                      "consume --topic t",
		"schemas create s --schema o.avsc":  "schemas register s --file o.avsc",
		"groups describe g":                 "groups --describe --group g",
		"configs set":                       "configs --describe --topic set",
	} {
		got, want := parsed(t, short), parsed(t, long)
		if got == nil || want == nil {
			t.Errorf("%s or %s is rejected", short, long)
			continue
		}
		for _, option := range got.Args.Options {
			if name := option.Name; got.Args.Has(name) != want.Args.Has(name) || !slices.Equal(got.Args.All(name), want.Args.All(name)) {
				t.Errorf("%s has --%s %q, want %q", short, name, got.Args.All(name), want.Args.All(name))
			}
		}
	}

	for _, line := range []string{"kafka-topics --list -b h:1", "kafka-topics --list -o json", "kafka-topics --create -p 3", "kafka-groups --describe"} {
		if parsed(t, line) != nil {
			t.Errorf("%s runs, want a usage error as from Kafka's script", line)
		}
	}
}

func TestAMistakeGetsOneLineWithAFormThatWorks(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	file := filepath.Join(t.TempDir(), "admin.properties")
	if err := os.WriteFile(file, []byte("client.id=without-an-address\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for line, want := range map[string]string{
		"topics creat a":                           "Did you mean create?",
		"topics":                                   "For example: barnabas topics ",
		"topics create a 3":                        "For example: barnabas topics create ",
		"topics create a --partitons 3":            "Did you mean --partitions?",
		"topics create a -z":                       "For example: barnabas topics create ",
		"topics delete a b":                        "For example: barnabas topics delete ",
		"topics delete a":                          "--profile NAME",
		"groups delete g":                          "--profile NAME",
		"topics list --brokers 1,2":                "localhost:9092",
		"topics list --json":                       "-o json",
		"topics create -c retention.ms=30 hours":   "such as 30h or 30d. If it is a name, put it before the options: topics create hours",
		"topics consume a -n 1":                    "barnabas consume TOPIC",
		"configs set a retention.ms 7d":            "NAME=VALUE",
		"topics delete a --command-config " + file: "--bootstrap-server HOST:PORT, or with bootstrap.servers in the file",
		"topics list -o yaml":                      "text or json",
		"kafka-topics --list -b h:1":               "See kafka-topics --help.",
		"groups unknown -b h:1":                    "For example: barnabas groups list",
		"consume t --max 1":                        "For example: barnabas consume ",

		"consume t --key 42":               "--where 'key = VALUE'",
		"consume t --grep late":            "--where TEXT",
		"consume t --print-keys":           "--verbose",
		"consume t --from 2h":              "--since TIME",
		"produce t --json":                 "--input json",
		"produce t --tombstone":            `"value":null`,
		"topics list -l --sort age":        "--sort takes name, size or partitions",
		"topics list --filter ord":         "--topic 'ord.*'",
		"topics create a --compact":        "-c cleanup.policy=compact",
		"topics show a":                    "barnabas topics describe TOPIC",
		"configs set --quota 5":            "producer_byte_rate=5MiB",
		"topics rename a b":                "A topic keeps its name",
		"schemas versions s":               "barnabas schemas list SUBJECT",
		"schemas register s --format avro": "--type AVRO",
	} {
		var said strings.Builder
		words := strings.Fields(line)
		command := Find(words[0])
		err := command.Execute(&cli.Call{Context: t.Context(), Script: words[0] == command.Script, Out: io.Discard, Err: &said}, words[1:])
		if err == nil || strings.Count(said.String(), "\n") != 1 || !strings.Contains(said.String(), want) {
			t.Errorf("%s says %q (%v), want one line with %q", line, said.String(), err, want)
		}
	}
}

func TestAMistakeInADryRunSuggestsNoExecution(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	args := strings.Fields("reset-offsets g --topic t --to-earliest --dry-run --execute -b 127.0.0.1:1")

	var said strings.Builder
	err := Find("groups").Execute(&cli.Call{Context: t.Context(), Out: io.Discard, Err: &said}, args)

	_, example, found := strings.Cut(said.String(), "For example: ")
	if err == nil || !found || strings.Contains(example, "--execute") {
		t.Errorf("the command says %q (%v), want an example without --execute", said.String(), err)
	}
}

func TestHelpSaysWhenThereIsNoDefaultCluster(t *testing.T) {
	for line, want := range map[string]string{
		"topics list":          "Cluster (by default ",
		"topics delete":        "Cluster (no default):",
		"groups reset-offsets": "Cluster (no default with --execute):",
		"decommission":         "Cluster (no default with --execute):",
	} {
		var help strings.Builder
		words := strings.Fields(line)
		Find(words[0]).PrintHelp(&help, words[1:]...)
		if !strings.Contains(help.String(), want) {
			t.Errorf("the help of %s is %q, want it to contain %q", line, help.String(), want)
		}
	}
}
