package main

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/launch/preflight"
	"barnabas/internal/tool/cli"
)

// The options with which several commands find a node's configuration.
var (
	overrideOption = cli.Option{Name: "override", Page: "start", Arg: "name=value", Text: "A property, which overrides the file and the environment; may be repeated."}
	fromEnvOption  = cli.Option{Name: "from-env", Page: "start", Text: "Read KAFKA_* variables as the Confluent, Apache, Bitnami and wurstmeister images do."}
	applyOption    = cli.Option{Name: "apply", Page: "start", Arg: "path",
		Text: "A file or directory as for barnabas apply, from which all that is missing is created at startup; may be repeated."}
)

// localCommand returns a command with one action, whose help describes all the options.
func localCommand(name, short string, action cli.Action, options []cli.Option, run func(*cli.Call) error) *cli.Command {
	for _, o := range options {
		action.Options = append(action.Options, o.Name)
	}
	return &cli.Command{Name: name, Short: short, Local: true, Actions: []cli.Action{action}, Options: options, Run: run}
}

// readInput returns the sources of a node's configuration that the command line names.
func readInput(c *cli.Call) (preflight.Input, error) {
	a := c.Args
	in := preflight.Input{Overrides: a.All("override"), FromEnv: a.Has("from-env"), Apply: a.All("apply")}
	if len(a.Rest) > 0 {
		in.File = a.Rest[0]
	}
	return in, atMost(c, 1)
}

// requireInput is readInput for a command that makes no sense on the default configuration.
func requireInput(c *cli.Call) (preflight.Input, error) {
	if len(c.Args.Rest) == 0 && c.Args.Count("from-env", "override") == 0 {
		return preflight.Input{}, cli.Usage("Name the node's server.properties file, or pass --from-env.")
	}
	return readInput(c)
}

// atMost rejects further positional arguments.
func atMost(c *cli.Call, count int) error {
	if len(c.Args.Rest) <= count {
		return nil
	}

	// What follows = may be a password whose option was forgotten.
	word, _, isPair := strings.Cut(c.Args.Rest[count], "=")
	if isPair && takesProperties(c.Command) {
		return cli.Terse("Unexpected argument %q. %s", word+"=...", overrideAdvice(word))
	} else if isPair {
		word += "=..."
	}

	if question := cli.DidYouMean(word, c.Command.ActionWords()); question != "" {
		return cli.Terse("Unexpected argument %q.%s", word, question)
	}
	return cli.Usage("Unexpected argument %q.", word)
}

func takesProperties(c *cli.Command) bool {
	return slices.ContainsFunc(c.Options, func(o cli.Option) bool { return o.Name == overrideOption.Name })
}

func overrideAdvice(property string) string {
	return fmt.Sprintf("To set a property, use --override %s=VALUE.", property)
}

// adviseOnProperties makes a command explain a property that was typed as an option.
func adviseOnProperties(c *cli.Command) {
	c.Instead = map[string]string{}
	for _, d := range config.BrokerDefinitions() {
		c.Instead["--"+d.Name] = overrideAdvice(d.Name)
	}
}

// readList returns the items of an option that may be repeated, and may have several with commas.
func readList(a *cli.Args, name string) []string {
	list := a.Text(name)
	if a.Has(name) {
		list = strings.Join(a.All(name), ",")
	}
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}
