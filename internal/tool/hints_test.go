package tool

import (
	"io"
	"regexp"
	"slices"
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

// useDefaultProfile saves the profile "live", and makes it the default.
func useDefaultProfile(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv(cli.ServerVariable, "")
	for _, line := range []string{"save live -b 127.0.0.1:3", "use live"} {
		var said strings.Builder
		if Find("profile").Execute(&cli.Call{Context: t.Context(), Out: io.Discard, Err: &said}, strings.Fields(line)) != nil {
			t.Fatalf("profile %s fails with %q, want success", line, said.String())
		}
	}
}

// mistakesOf returns lines that a command rejects, among them one that is nearest to each of its examples.
func mistakesOf(command *cli.Command) []string {
	const mistake = " --no-such-option"
	notArguments := regexp.MustCompile(`^.*barnabas | (-b|--profile|<|>) \S+`)

	lines := []string{command.Name + mistake}
	for _, action := range command.Actions {
		lines = append(lines, command.Name+" "+action.Word+mistake)
		for _, example := range action.Examples {
			lines = append(lines, notArguments.ReplaceAllString(example, "")+mistake)
		}
	}
	for word := range command.Instead {
		lines = append(lines, command.Name+" "+word+mistake)
	}
	return lines
}

// isChange reports whether a command's arguments change something.
func isChange(command *cli.Command, words []string) bool {
	args, _ := command.Parse(words) // they may end in prose
	action := command.Action("")
	for _, word := range words {
		if named := command.Action(strings.TrimPrefix(word, "--")); named != nil {
			action = named
			break
		}
	}
	return action != nil && action.EffectOn(args) != cli.Reads && !args.Has("dry-run")
}

// namesIn returns the arguments that may name something of the user's: a topic, a group, a broker or a file.
func namesIn(command *cli.Command, words []string) (names []string) {
	nameless := regexp.MustCompile(`^(User:)?[A-Z][A-Z:,0-9]*$|^[-<:]|=|^live$|^127\.0\.0\.1:1$`)
	amount := regexp.MustCompile(`^[\d-]+[smhd]?$`)

	previous := ""
	for _, word := range words {
		option, _ := command.Option(strings.TrimLeft(previous, "-"))
		takesAmount := option.Arg != "" && !strings.HasSuffix(option.Name, "id") && !strings.Contains(option.Name, "broker")
		isChoice := slices.ContainsFunc(option.Values, func(value string) bool { return strings.EqualFold(value, word) })
		if !nameless.MatchString(word) && !isChoice && command.Action(word) == nil && !(takesAmount && amount.MatchString(word)) {
			names = append(names, word)
		}
		previous = word
	}
	return names
}

// Outside prose, a change that names no cluster counts too, since the default one is the user's.
func TestAUsageErrorOffersNoChangeToANameFromAnExample(t *testing.T) {
	useDefaultProfile(t)
	offer := regexp.MustCompile(`[:|] barnabas ([a-z-]+)([^|\n]*)`)
	placeholder := regexp.MustCompile(`\b[A-Z]{2,}`)

	changes := 0
	for _, command := range Commands() {
		if _, isClient := command.Option("profile"); !isClient {
			continue
		}
		for _, line := range mistakesOf(command) {
			for _, cluster := range []string{"", " --profile live", " --bootstrap-server 127.0.0.1:1"} {
				for _, match := range offer.FindAllStringSubmatch(advice(t, line+cluster), -1) {
					offered, words := Find(match[1]), strings.Fields(strings.TrimSuffix(match[2], `".`))
					if !isChange(offered, words) {
						continue
					}

					changes++
					if names := namesIn(offered, words); len(names) > 0 || !placeholder.MatchString(match[2]) {
						t.Errorf("%s%s offers %q with the names %q, want a placeholder and no name", line, cluster, match[1]+match[2], names)
					}
				}
			}
		}
	}
	if changes < 400 {
		t.Errorf("offered changes = %d, want at least 400", changes)
	}
}

func TestTheExampleInAUsageErrorKeepsItsSettings(t *testing.T) {
	useDefaultProfile(t)
	for line, want := range map[string]string{
		"topics delete scratch":    "topics delete TOPIC --profile live",
		"topics alter scratch":     "topics alter TOPIC -c retention.ms=30d --profile live",
		"topics delete-key a b":    "topics delete-key TOPIC KEY --if-exists --profile live",
		"console-consumer scratch": "console-consumer TOPIC --from-beginning -n 2 --profile live",
		"decommission 7 --execute": "decommission execute BROKER --throttle 50000000 --profile live",
		"export":                   "export > FILE --profile live",
		"profile delete scratch":   "profile delete NAME",
		"rebalance":                "rebalance --profile live",
		"restore --topic a --as b": "restore --topic TOPIC --as TOPIC2 --time 2h --profile live",
		"restore resume-retention": "restore resume-retention -b HOST:PORT",
	} {
		if said := advice(t, line+" --now --profile live"); !strings.HasSuffix(said, "barnabas "+want+"\n") {
			t.Errorf("%s says %q, want the example %q", line, said, want)
		}
	}
}

func TestAClusterInAnotherToolsFormIsNotReplacedWithTheDefault(t *testing.T) {
	useDefaultProfile(t)
	for _, line := range []string{"topics delete scratch --now", "topics purge scratch", "topics create scratch --now", "groups seek g --to start"} {
		for _, cluster := range []string{
			"-X brokers=staging", "-Xbrokers=staging:9092", "-F staging.conf", "-bstaging", "--bootstrap-servers staging",
			"--kafka staging:9092", "--context=staging", "--profle staging", "staging:9092",
		} {
			if said := advice(t, line+" "+cluster); !strings.Contains(said, "HOST:PORT") || strings.Contains(said, "live") {
				t.Errorf("%s %s says %q, want HOST:PORT and not the default profile", line, cluster, said)
			}
		}
	}
}
