package main

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"

	"github.com/spf13/cobra"
)

// foreignLine is a command line that begins as in rpk or kcat.
type foreignLine struct {
	args        []string // in our form, with the command's name first
	typed       []string // the words that did not choose the command, in the other tool's spelling
	differences []difference
}

// kcatModes are the commands for the options that choose what kcat does.
var kcatModes = map[string]struct {
	command     []string
	differences []difference
}{
	"-P": {[]string{"produce"}, kcatProduce},
	"-C": {[]string{"consume"}, kcatConsume},
	"-L": {[]string{"topics", "describe"}, kcatList},
}

// rpkTopicActions are the actions of "rpk topic" that are commands of their own here.
var rpkTopicActions = map[string][]difference{"produce": rpkProduce, "consume": rpkConsume}

// translateForeign returns our form of a command line that begins as in rpk or kcat, or else nil.
// Only the command changes. Its options keep our meanings, and it rejects those that it lacks.
func translateForeign(args []string) *foreignLine {
	switch {
	case len(args) > 0 && strings.HasPrefix(args[0], "-"):
		return translateKcat(args)
	case len(args) > 2 && slices.Equal(args[:3], []string{"registry", "schema", "create"}):
		translated := slices.Concat([]string{"schemas"}, args[2:])
		return &foreignLine{args: translated, typed: args[3:], differences: slices.Concat(rpkCreateSchema, rpkCommon)}
	case len(args) < 2 || args[0] != "topic" && args[0] != "topics":
		return nil
	}

	// In "topics consume --describe", consume is the name of a topic.
	isAction := func(word string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
		return strings.HasPrefix(word, "-") && tool.Find("topics").Action(name) != nil
	}
	if differences, ok := rpkTopicActions[args[1]]; ok && !slices.ContainsFunc(args, isAction) {
		return &foreignLine{args: args[1:], typed: args[2:], differences: slices.Concat(differences, rpkCommon)}
	}
	return nil
}

func translateKcat(args []string) *foreignLine {
	for i, word := range args {
		// A word that is neither an option nor its value is one of our commands.
		if i > 0 && !strings.HasPrefix(word, "-") && !strings.HasPrefix(args[i-1], "-") {
			return nil
		}
		mode, isMode := kcatModes[word]
		if !isMode {
			continue
		}

		typed := slices.Concat(args[:i], args[i+1:])
		translated := slices.Concat(mode.command, typed)
		if t := slices.Index(translated, "-t"); t >= 0 && word == "-L" {
			translated[t] = "--topic"
		}
		return &foreignLine{args: translated, typed: typed, differences: slices.Concat(mode.differences, kcatCommon)}
	}
	return nil
}

// install makes the program run this line.
func (l *foreignLine) install(root *cobra.Command) {
	root.SetArgs(l.args)
	cmd, _, _ := root.Find(l.args[:1]) // translateForeign names only commands that exist
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		c, warnings := l.explain()
		for _, warning := range warnings {
			cmd.PrintErrln("Warning:", warning)
		}
		return runTool(c, args, false)
	}
}

// explain returns the line's command, with advice for the option that it will reject, if any.
// The warnings are for the options that it takes in another sense than the other tool.
func (l *foreignLine) explain() (c *cli.Command, warnings []string) {
	c = new(*tool.Find(l.args[0]))
	parsed, err := c.Parse(l.args[1:])
	if parsed.Count("help", "version") > 0 {
		return c, nil
	}

	advice := map[string]string{}
	maps.Copy(advice, c.Instead)
	c.Instead = advice
	for _, o := range splitOptions(c, l.typed) {
		for _, text := range l.describe(o.name, o.value, parsed) {
			_, isOurs := c.Option(strings.TrimLeft(o.name, "-"))
			isTranslated := !slices.Contains(l.args, o.word)
			if isOurs || isTranslated {
				warnings = append(warnings, text)
			} else {
				rejected, _, _ := strings.Cut(o.word, "=")
				advice[rejected] = text
			}
		}
	}

	if err == nil {
		warnings = append(warnings, l.describe("", "", parsed)...)
	}
	return c, slices.Compact(warnings)
}

// describe returns how an option differs, or for "" how the command does.
func (l *foreignLine) describe(option, value string, parsed *cli.Args) (texts []string) {
	for _, d := range l.differences {
		if slices.Contains(strings.Split(d.options, " "), option) && d.holds(value, parsed) {
			texts = append(texts, strings.ReplaceAll(d.text, "{}", value))
		}
	}
	return texts
}

// typedOption is an option as it was spelled. The word -c5 has the name -c and the value 5.
type typedOption struct{ word, name, value string }

// splitOptions finds the options among some words. Unlike Parse, it keeps their spelling, and goes on after an unknown one.
func splitOptions(c *cli.Command, words []string) (options []typedOption) {
	for i := 0; i < len(words) && words[i] != "--"; i++ {
		word := words[i]
		if len(word) < 2 || word[0] != '-' {
			continue
		}

		name, value, hasValue := strings.Cut(word, "=")
		ours, isOurs := c.Option(strings.TrimLeft(name, "-"))
		switch {
		case !isOurs && word[1] != '-' && len(name) > 2:
			name, value = word[:2], word[2:]
		case !hasValue && i+1 < len(words):
			value = words[i+1]
			if ours.Arg != "" { // the value may look like an option
				i++
			}
		}
		options = append(options, typedOption{word, name, value})
	}
	return options
}
