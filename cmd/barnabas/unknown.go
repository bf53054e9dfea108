package main

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/tool/cli"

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

// quotaAdvice shows the form, because the examples of configs are mostly about topics.
const quotaAdvice = `quotas are configs of users and clients. To set one: ` +
	`"barnabas configs set --user NAME producer_byte_rate=5MiB --bootstrap-server HOST:PORT". ` +
	`To list them: "barnabas configs describe --entity-type users"`

// unknownCommand returns the error for a command line whose first word is no command.
func unknownCommand(root *cobra.Command, args []string) error {
	next := "barnabas --help lists the commands"
	if slices.ContainsFunc(args[:min(len(args), 2)], isQuota) { // also in "set quota"
		next = quotaAdvice
	} else if meant := meantCommand(root, args); meant != "" {
		next = "did you mean " + meant + "?"
	}
	return fmt.Errorf("unknown command %q; %s", args[0], next)
}

func isQuota(word string) bool { return word == "quota" || word == "quotas" }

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
	return strings.Join(root.SuggestionsFor(args[0]), " or ")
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
