package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The size of a terminal on a laptop.
const screenLines, screenColumns = 40, 120

func TestEveryCommandIsListedUnderOneTask(t *testing.T) {
	var listed, names []string
	for _, task := range tasks {
		listed = append(listed, task.all()...)
	}
	for _, cmd := range root().Commands() {
		names = append(names, cmd.Name())
	}

	slices.Sort(listed)
	if !slices.Equal(listed, names) {
		t.Errorf("tasks list %q, want %q", listed, names)
	}
}

func TestEveryHelpFitsAScreen(t *testing.T) {
	paths := []string{""}
	for _, cmd := range root().Commands() {
		paths = append(paths, cmd.Name())
		if definition := definitionOf(cmd); !definition.OwnArgs {
			for _, word := range definition.ActionWords() {
				paths = append(paths, cmd.Name()+" "+word)
			}
		}
	}

	for _, path := range paths {
		help, err := run(strings.Fields("help " + path)...)
		rows := 0
		for line := range strings.Lines(help) {
			rows += 1 + (len(line)-1)/screenColumns
		}
		if err != nil || rows > screenLines || !strings.Contains(help, "Usage:") {
			t.Errorf("help %s takes %d rows (%v), want a usage line and at most %d:\n%s", path, rows, err, screenLines, help)
		}
	}
}

func TestHelpOpensWithStart(t *testing.T) {
	help, err := run("--help")
	commands := regexp.MustCompile(`(?m)^  ([a-z-]+) `).FindAllStringSubmatch(help, -1)
	if err != nil || len(commands) < 18 || len(commands) > 24 || commands[0][1] != "start" {
		t.Errorf("--help (%v) = %s\nwant about twenty commands, from start", err, help)
	}
}

func TestHelpAllListsEveryCommandAndOption(t *testing.T) {
	help, err := run("help", "--all")
	if err != nil {
		t.Fatal(err)
	}

	for _, cmd := range root().Commands() {
		_, section, found := strings.Cut(help, "\n== barnabas "+cmd.Name()+" ==\n")
		section, _, _ = strings.Cut(section, "\n== ")
		if !found {
			t.Errorf("help --all lacks %s", cmd.Name())
		}

		for _, option := range definitionOf(cmd).Options {
			name := option.Name
			if !regexp.MustCompile(`(?m)^  (-\w,|   ) --` + regexp.QuoteMeta(name) + `\s`).MatchString(section) {
				t.Errorf("help --all lacks %s --%s", cmd.Name(), name)
			}
		}
	}
}

func TestAMistakeInFlagsGetsAFormThatWorks(t *testing.T) {
	for line, want := range map[string]string{
		"start --overide a=b":                    "There is no option --overide. Did you mean --override?",
		"start --config x":                       "There is no option --config. For example: barnabas start",
		"start -z":                               "There is no option -z. For example: barnabas start",
		"start --listeners=x":                    "There is no option --listeners. To set a property, use --override listeners=VALUE.",
		"health --override":                      "--override needs a value. For example: barnabas health ",
		"zookeeper --tick-time soon":             `--tick-time takes a duration such as 2s, not "soon".`,
		"zookeeper --id x --voters v":            `--id takes a whole number, not "x".`,
		"check-config a b":                       `Unexpected argument "b". For example: barnabas check-config `,
		"start a password=secret":                `Unexpected argument "password=...". To set a property, use --override password=VALUE.`,
		"zookeeper import":                       "--from is missing. For example: barnabas zookeeper import ",
		"zookeeper --id 1":                       "A member of an ensemble needs both --id and --voters.",
		"rebuild-metadata --inventory --execute": "--inventory does not go together with --execute.",
		"zookeeper export --to a --listen b":     "--listen does not apply to export.",
		"zookeeper --to a":                       "--to does not apply to a server.",
		"zookeeper export a":                     `Unexpected argument "a".`,
		"zookeeper --ttl-nodes=no":               `--ttl-nodes takes true or false, not "no".`,
		"rebuild-metadata a --execute=off":       "--execute takes no value.",
		"rebuild-metadata a --execute=":          "--execute takes no value.",
		"import-kraft a --exclude-voter 1,x":     `--exclude-voter takes whole numbers, not "x".`,
		"start -o json":                          "There is no option -o.",
		"check-config":                           "Name the node's server.properties file, or pass --from-env.",
		"--verbose":                              "There is no option --verbose.",
		"zookeeper exprot":                       `Unexpected argument "exprot". Did you mean export?`,
	} {
		if _, err := run(strings.Fields(line)...); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("arguments %q: error = %v, want %q", line, err, want)
		}
	}
}

func TestVersionIsACommandAndAFlag(t *testing.T) {
	got, _ := run("version")
	if want, _ := run("--version"); got != want || want == "" {
		t.Errorf("version prints %q, want %q", got, want)
	}
}

func TestAnUnknownCommandNamesTheNearestOne(t *testing.T) {
	for line, want := range map[string]string{
		"producer": "produce", "consumer": "consume", "topcs list": "topics", "brokers": "status", "ls": "topics list",
		"create topic orders -p 3": "topics create", "get topics": "topics list", "describe group g": "groups describe",
		"stat": "status", "dump": "dump-log", "reassign": "reassign-partitions",
	} {
		if _, err := run(strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), "did you mean "+want+"?") {
			t.Errorf("%s: %v, want a question about %s", line, err, want)
		}
	}
}

func TestHelpFindsATaskByAWord(t *testing.T) {
	const overview = "Usage: barnabas COMMAND [ACTION]"
	for words, want := range map[string]string{
		"webhook":             "barnabas rest-proxy",
		"dead letters":        "barnabas share-groups replay GROUP",
		"topics retention":    "retention.ms=7d",
		"how do I purge":      "barnabas topics empty TOPIC",
		"topics":              "Usage: barnabas topics ACTION",
		"topics delete":       "Usage: barnabas topics delete",
		"consume xyzzy":       "Usage: barnabas consume",
		"consume orders":      "Usage: barnabas consume",
		"zookeeper export":    "Usage: barnabas zookeeper export",
		"health":              "barnabas status",
		"csv":                 "--input csv",
		"postgres":            "docs/develop/data.md",
		"parquet":             "docs/develop/data.md",
		"duckdb":              "docs/develop/data.md",
		"export":              "docs/develop/data.md",
		"cert":                "--renew",
		"kube":                "similar words: kubernetes",
		"rebal":               "similar words: rebalance",
		"how do I":            overview,
		"log-dirs describe":   "barnabas topics list -l --sort size",
		"acls add":            "Group:",
		"ui":                  "sign-on",
		"create delete a log": "How do I",
	} {
		help, err := run(strings.Fields("help " + words)...)
		if err != nil || !strings.Contains(help, want) {
			t.Errorf("help %s (%v) = %s\nwant %q", words, err, help, want)
		}
		if lines := strings.Count(help, "\n"); strings.HasPrefix(help, "How do I") && lines > 25 {
			t.Errorf("help %s has %d lines, want at most 25", words, lines)
		}
	}
}

func TestHelpSaysWhichWordItDoesNotKnow(t *testing.T) {
	for _, word := range []string{"ldap", "xyzzy", "redis", "mysql", "clickhouse"} {
		help, err := run("help", word)
		if want := `nothing on "` + word + `"`; err != nil || !strings.Contains(help, want) || strings.Contains(help, "How do I") {
			t.Errorf("help %s (%v) = %s\nwant %q, and no task", word, err, help, want)
		}
	}

	const want = `The help has nothing on "ldap". These tasks match only the other words.`
	if help, err := run("help", "ldap", "login"); err != nil || !strings.HasPrefix(help, want) {
		t.Errorf("help ldap login (%v) = %s\nwant it to begin with %q", err, help, want)
	}
}

func TestAnUnknownCommandGetsTheTasksOfItsWord(t *testing.T) {
	for _, word := range []string{"webhook", "http", "proxy"} {
		if _, err := run(word); err == nil || !strings.Contains(err.Error(), "barnabas rest-proxy") || strings.Contains(err.Error(), "did you mean") {
			t.Errorf("%s: error = %v, want rest-proxy, and no similar name", word, err)
		}
	}
}

func TestAnAttemptAtQuotasGetsTheirCommand(t *testing.T) {
	const want = "barnabas configs set --user NAME producer_byte_rate=5MiB"
	for _, line := range []string{"quotas", "quotas set", "quota list", "set quota", "quotas set --user app --produce-rate 1MB"} {
		if _, err := run(strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error = %v, want %q", line, err, want)
		}
	}
}

func TestNounsMayBeSingularOrPlural(t *testing.T) {
	for typed, want := range map[string]string{
		"topic": "topics", "group": "groups", "config": "configs", "acl": "acls", "user": "users", "schema": "schemas",
		"consumer-group": "consumer-groups", "share-group": "share-groups", "client": "clients", "transaction": "transactions",
		"profiles": "profile", "backups": "backup",
	} {
		if cmd, _, err := root().Find([]string{typed}); err != nil || cmd.Name() != want {
			t.Errorf("command found for %s = %s, %v; want %s", typed, cmd.Name(), err, want)
		}
	}
}
