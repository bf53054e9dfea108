package main

import (
	"slices"
	"strings"

	"barnabas/internal/tool"
)

// kcatModes are the commands for the options that choose what kcat does.
var kcatModes = map[string][]string{"-P": {"produce"}, "-C": {"consume"}, "-L": {"topics", "describe"}}

// translateForeign returns our form of a command line that begins as in rpk or kcat, or else nil.
// Only the command changes. It rejects those of the other tool's options that it lacks.
func translateForeign(args []string) []string {
	switch {
	case len(args) > 0 && strings.HasPrefix(args[0], "-"):
		return translateKcat(args)
	case len(args) > 2 && slices.Equal(args[:3], []string{"registry", "schema", "create"}):
		return slices.Concat([]string{"schemas"}, args[2:])
	case len(args) < 2 || args[0] != "topic" && args[0] != "topics":
		return nil
	}

	// In "topics consume --describe", consume is the name of a topic.
	isAction := func(word string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
		return strings.HasPrefix(word, "-") && tool.Find("topics").Action(name) != nil
	}
	if (args[1] == "produce" || args[1] == "consume") && !slices.ContainsFunc(args, isAction) {
		return args[1:]
	}
	return nil
}

func translateKcat(args []string) []string {
	for i, word := range args {
		// A word that is neither an option nor its value is one of our commands.
		if i > 0 && !strings.HasPrefix(word, "-") && !strings.HasPrefix(args[i-1], "-") {
			return nil
		}
		command, isMode := kcatModes[word]
		if !isMode {
			continue
		}

		translated := slices.Concat(command, args[:i], args[i+1:])
		if t := slices.Index(translated, "-t"); t >= 0 && word == "-L" {
			translated[t] = "--topic"
		}
		return translated
	}
	return nil
}
