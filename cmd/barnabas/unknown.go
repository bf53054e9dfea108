package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/howto"

	"github.com/spf13/cobra"
)

// synonyms are what users type for a command. They take precedence over similar names.
var synonyms = map[string]string{
	"producer": "produce", "pub": "produce", "publish": "produce", "send": "produce",
	"consumer": "consume", "sub": "consume", "subscribe": "consume", "tail": "consume", "search": "consume",
	"lag": "groups describe or why", "offsets": "get-offsets or groups describe",
	"queue": "share-groups or console-share-consumer", "queues": "share-groups or console-share-consumer",
	"broker": "status", "brokers": "status", "nodes": "status", "info": "status",
	"run": "start", "serve": "start", "server": "start",
	"context": "profile", "login": "profile", "registry": "schemas",
}

// unknownCommand returns the error for a command line whose first word is no command.
func unknownCommand(root *cobra.Command, args []string) error {
	meant := meantCommand(root, args)
	similar := root.SuggestionsFor(args[0])
	if meant == "" && len(similar) > 0 && !howto.IsWord(args[0]) {
		return fmt.Errorf("unknown command %q; did you mean %s?", args[0], strings.Join(similar, " or "))
	}

	// A task's word is no misspelling, but it can be the beginning of a name, as "dump" is.
	begun := slices.DeleteFunc(similar, func(name string) bool { return !strings.HasPrefix(name, args[0]) })
	meant = cmp.Or(meant, strings.Join(begun, " or "))

	message := fmt.Sprintf("unknown command %q; barnabas --help lists the commands", args[0])
	if meant != "" {
		message = fmt.Sprintf("unknown command %q; did you mean %s?", args[0], meant)
	}

	// The second word counts, as in "set quota". Later ones are names and values.
	return errors.New(howto.AddToError(message, howto.Search(howto.MostInError, args[:min(len(args), 2)]...)))
}

// meantCommand returns the command that other programs have under these words, or "".
func meantCommand(root *cobra.Command, args []string) string {
	if swapped := actionBeforeCommand(root, args); swapped != "" {
		return swapped
	}
	if meant, ok := synonyms[args[0]]; ok {
		return meant
	}
	if topics, _, err := root.Find([]string{"topics"}); err == nil && len(args) == 1 && actionOf(topics, args[0]) != nil {
		return "topics " + actionOf(topics, args[0]).Word
	}
	return ""
}

// actionBeforeCommand returns our order for kubectl's, as in "create topic", or "".
func actionBeforeCommand(root *cobra.Command, args []string) string {
	if len(args) < 2 {
		return ""
	}
	cmd, _, err := root.Find(args[1:2])
	if err != nil {
		return ""
	}

	word := args[0]
	if word == "get" {
		word = "list"
	}
	if action := actionOf(cmd, word); action != nil {
		return cmd.Name() + " " + action.Word
	}
	return ""
}

func actionOf(cmd *cobra.Command, word string) *cli.Action {
	if definition := definitionOf(cmd); definition != nil && word != "" {
		return definition.Action(word)
	}
	return nil
}
