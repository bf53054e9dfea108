package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/tool/cli"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The commands that run or prepare a node keep cobra's parser. This file gives their help and their
// usage errors the form of those in internal/tool.

// rareFlags is the annotation that lists the flags of a command which only "help --all" describes.
const rareFlags = "rare flags"

// valueNames says what the value of a flag is, where its type does not.
var valueNames = map[string]string{
	"apache-log-dir": "directory", "dir": "directory", "from": "directory", "from-logs": "directory",
	"installed": "directory", "log-dir": "directory", "to": "directory",

	"replaces": "file", "security-config": "file", "ssl-keystore-location": "file", "ssl-truststore-location": "file",
	"apply": "path", "chroot": "path", "with": "path",

	"listen": "host:port", "observer": "host:port", "peer-listen": "host:port", "ssl-listen": "host:port", "zookeeper": "host:port",

	"fixed": "name=value", "override": "name=value", "log-format": "format", "output": "format", "log-level": "level",
	"exclude-voter": "id", "id": "id", "super-digest": "user:hash", "voters": "list", "words": "list",
}

// typeNames are the names of the values that pflag's types describe well enough.
var typeNames = map[string]string{"int": "number", "duration": "duration"}

// optionOf describes a flag as the other commands describe an option.
func optionOf(f *pflag.Flag) cli.Option {
	o := cli.Option{Name: f.Name, Short: f.Shorthand, Text: strings.ToUpper(f.Usage[:1]) + f.Usage[1:] + "."}
	if f.Value.Type() != "bool" {
		o.Arg = cmp.Or(valueNames[f.Name], typeNames[f.Value.Type()], "value")
	}

	// These stand for "not set", which the flag's text explains.
	if !slices.Contains([]string{"[]", "false", "0", "0s", "-1"}, f.DefValue) {
		o.Default = strings.Trim(f.DefValue, "[]")
	}
	o.Required = len(f.Annotations[cobra.BashCompOneRequiredFlag]) > 0
	return o
}

// printFlagsHelp prints the help of a command that has cobra's parser. Unless all is set, it only names the rare flags.
func printFlagsHelp(cmd *cobra.Command, all bool) {
	w := cmd.OutOrStdout()
	usage := strings.TrimSuffix(cmd.UseLine(), " [flags]")
	fmt.Fprintf(w, "%s\n\nUsage: %s [options]\n", strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short+".")), usage)

	var actions [][2]string
	for _, sub := range cmd.Commands() {
		actions = append(actions, [2]string{sub.Name(), sub.Short + "."})
	}
	if len(actions) > 0 {
		fmt.Fprintln(w, "\nActions:")
		cli.PrintColumns(w, actions)
	}

	var options []cli.Option
	var rare []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Hidden, f.Name == "help" && !all:
		case f.Name == "help":
			options = append(options, cli.Option{Name: f.Name, Short: f.Shorthand, Text: "Show the help."})
		case !all && slices.Contains(strings.Fields(cmd.Annotations[rareFlags]), f.Name):
			rare = append(rare, f.Name)
		default:
			options = append(options, optionOf(f))
		}
	})
	if len(options) > 0 {
		fmt.Fprintln(w, "\nOptions:")
		cli.PrintOptions(w, options)
	}

	if len(rare) > 0 {
		fmt.Fprintln(w)
		cli.PrintRareOptions(w, cmd.Name(), rare)
	}
	if cmd.Example != "" {
		fmt.Fprintf(w, "\nExamples:\n%s\n", cmd.Example)
	}
}

// flagError rewords an error of the parser.
func flagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return unknownFlag(cmd, unknown)
	}
	if missing, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return usageError(cmd, "--"+missing.GetFlag().Name+" needs a value.")
	}

	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return usageError(cmd, err.Error()+".")
	}
	expected := map[string]string{
		"bool": "true or false", "duration": "a duration such as 2s", "int": "a whole number", "int32Slice": "whole numbers",
	}[invalid.GetFlag().Value.Type()]
	return cli.Terse("--%s takes %s, not %q.", invalid.GetFlag().Name, cmp.Or(expected, "a list with commas"), invalid.GetValue())
}

func unknownFlag(cmd *cobra.Command, unknown *pflag.NotExistError) error {
	name := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" {
		name, _, _ = strings.Cut(letters, "=")
		return usageError(cmd, "There is no option -"+name+".")
	}
	cause := "There is no option --" + name + "."

	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, "--"+f.Name) })
	isProperty := slices.ContainsFunc(config.BrokerDefinitions(), func(d *config.Definition) bool { return d.Name == name })
	if advice := overrideAdvice(cmd, name); isProperty && advice != "" {
		return cli.Terse("%s%s", cause, advice)
	}
	if question := cli.DidYouMean("--"+name, known); question != "" {
		return cli.Terse("%s%s", cause, question)
	}
	return usageError(cmd, cause)
}

// atMost rejects further positional arguments.
func atMost(count int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) <= count {
			return nil
		}

		// What follows = may be a password whose option was forgotten.
		word, _, isPair := strings.Cut(args[count], "=")
		if isPair {
			return cli.Terse("Unexpected argument %q.%s", word+"=...", overrideAdvice(cmd, word))
		}

		var actions []string
		for _, sub := range cmd.Commands() {
			actions = append(actions, sub.Name())
		}
		if question := cli.DidYouMean(word, actions); question != "" {
			return cli.Terse("Unexpected argument %q.%s", word, question)
		}
		return usageError(cmd, fmt.Sprintf("Unexpected argument %q.", word))
	}
}

// requireFlag marks a flag for the help and for completion, and reports its absence before cobra does.
func requireFlag(cmd *cobra.Command, name string) {
	_ = cmd.MarkFlagRequired(name) // the flag is defined
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if !cmd.Flags().Changed(name) {
			return usageError(cmd, "--"+name+" is missing.")
		}
		return nil
	}
}

// excludeFlags returns a check that rejects a flag beside any of some others.
func excludeFlags(name string, others ...string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if i := slices.IndexFunc(others, cmd.Flags().Changed); i >= 0 && cmd.Flags().Changed(name) {
			return usageError(cmd, fmt.Sprintf("--%s does not go together with --%s.", name, others[i]))
		}
		return nil
	}
}

// overrideAdvice returns a space and a sentence, or "" if the command takes no properties.
func overrideAdvice(cmd *cobra.Command, property string) string {
	if cmd.Flags().Lookup("override") == nil {
		return ""
	}
	return " To set a property, use --override " + property + "=VALUE."
}

// usageError adds a form that works to a sentence with the cause.
func usageError(cmd *cobra.Command, cause string) error {
	if example, _, _ := strings.Cut(strings.TrimSpace(cmd.Example), "\n"); example != "" {
		return cli.Terse("%s For example: %s", cause, example)
	}
	return cli.Terse("%s See %s --help.", cause, cmd.CommandPath())
}
