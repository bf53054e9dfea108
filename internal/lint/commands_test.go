package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	shellBlock   = regexp.MustCompile("(?ms)^```(?:sh|ini)\n(.*?)^```")
	inlineCode   = regexp.MustCompile("`([^`]+)`")
	shellBreak   = regexp.MustCompile(`# or:|, |&&|[\n|;#]|\{ `)
	barnabasCall = regexp.MustCompile(`^(?:sudo )?(?:\S*bin/)?barnabas ([a-z][\w-]*)(?: ([a-z-]+)(?: |$))?`)
	longFlag     = regexp.MustCompile(` (--[\w.-]+)`)
	makeCall     = regexp.MustCompile(`^(?:sudo )?make (.*)`)
	sourcePath   = regexp.MustCompile(`(?:^| )((?:bench|client|cmd|examples|internal|packaging|test)/[\w./-]+|Dockerfile|NOTICE)`)
)

// commandsOf returns the simple commands of a page's shell blocks, and its inline code.
func commandsOf(page string) []string {
	var commands []string
	inline := inlineCode.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1)
	for _, m := range append(shellBlock.FindAllStringSubmatch(page, -1), inline...) {
		for _, command := range shellBreak.Split(strings.ReplaceAll(m[1], "\\\n", " "), -1) {
			commands = append(commands, strings.TrimSpace(command))
		}
	}
	return commands
}

// unknownNames returns the commands, actions, flags, make targets, make variables and source files that a page
// names and that do not exist. It relies on the command reference, which other tests compare with the program.
func unknownNames(top string, files map[string]string, page string) []string {
	var unknown []string
	makefiles := files["Makefile"] + files["bench/bench.mk"] + files["test/release.mk"] + files["test/soak.mk"]
	need := func(text, before, name, after string) {
		if !regexp.MustCompile("(?m)" + before + regexp.QuoteMeta(name) + after).MatchString(text) {
			unknown = append(unknown, name)
		}
	}
	for _, command := range commandsOf(page) {
		if call := barnabasCall.FindStringSubmatch(command); call != nil {
			name, action := call[1], call[2]
			reference := files["docs/reference/commands/"+name+".md"]
			need(reference, "^# barnabas ", name, "$")
			namesTopic := name == "produce" || name == "consume" || strings.HasPrefix(name, "console-")
			if action != "" && !strings.HasPrefix(action, "-") && !namesTopic {
				need(reference, "barnabas "+name+" (?:.* )?", action, `\b`)
			}
			for _, flag := range longFlag.FindAllStringSubmatch(command, -1) {
				// A row of a table or of --help, an option that another page describes, or an action's other spelling.
				need(reference, "^(?:\\| `|\\[(?:Common options|As in).* `|`barnabas .*\\(or .*`| +)(?:-\\S+, )*", flag[1], "[ ,`]")
			}
		}
		if call := makeCall.FindStringSubmatch(command); call != nil {
			for word := range strings.FieldsSeq(call[1]) {
				if variable, _, ok := strings.Cut(word, "="); ok {
					need(makefiles, `\$\(`, variable, `\)`)
				} else {
					need(makefiles, `^(?:[\w-]+ )*`, word, `(?: [\w-]+)*:`)
				}
			}
		}
		for _, path := range sourcePath.FindAllStringSubmatch(command, -1) {
			if _, err := os.Stat(filepath.Join(top, path[1])); err != nil {
				unknown = append(unknown, path[1])
			}
		}
	}
	return unknown
}

// This also covers the commands that test/operations/tools cannot run, since they need Docker, root or three machines.
func TestStartAndDevelopNameOnlyWhatExists(t *testing.T) {
	top, files := root(t), textFiles(t)
	const wrong = "```sh\nmake && sudo make instal PREFX=/\necho | barnabas topics creat --topi a\n" +
		"docker compose -f packaging/none.yaml up\n```\n`barnabas stat`, `barnabas start --from`"
	want := []string{"instal", "PREFX", "creat", "--topi", "packaging/none.yaml", "stat", "--from"}
	if got := unknownNames(top, files, wrong); !slices.Equal(got, want) {
		t.Fatalf("a page with mistakes gives %q, want %q", got, want)
	}
	for name, page := range files {
		inScope := strings.HasPrefix(name, "docs/start/") || strings.HasPrefix(name, "docs/develop/") ||
			slices.Contains([]string{"docs/reference/clients.md", "docs/reference/queues.md", "docs/reference/records.md"}, name)
		if inScope && filepath.Ext(name) == ".md" {
			for _, unknown := range unknownNames(top, files, page) {
				t.Errorf("%s names %s, which does not exist", name, unknown)
			}
		}
	}
}
