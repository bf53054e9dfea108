package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Passage is a part of the help of several commands, which the reference has on one page.
type Passage struct {
	Text string
	Link string // stands for Text on the other pages, in Markdown
}

// sharedOptions are taken by every action of a command that has them.
var sharedOptions = append([]Option{Bootstrap, CommandConfig, profileOption}, CommonOptions...)

// indexOptions are described once, on the index of the command reference.
var indexOptions = append([]Option{DryRun, Yes}, sharedOptions...)

// SharedOptionsTable returns the options that the commands' pages only name, in Markdown.
func SharedOptionsTable() string {
	command := &Command{Options: []Option{Bootstrap, CommandConfig, DryRun, Yes}}
	command.AddSharedOptions()
	return optionsTable(command.sorted())
}

// IsShared reports whether every action of a command that has this option takes it.
func IsShared(name string) bool {
	return slices.ContainsFunc(sharedOptions, func(o Option) bool { return o.Name == name })
}

// isOnIndex reports whether the index describes the option as this command takes it.
func isOnIndex(o Option) bool {
	return slices.ContainsFunc(indexOptions, func(s Option) bool { return s.Name == o.Name && s.Text == o.Text })
}

// onlySelectsAction reports whether the option is just another spelling of an action's word, as --list is.
func (c *Command) onlySelectsAction(o Option) bool {
	return o.Arg == "" && slices.Contains(c.ActionWords(), o.Name)
}

// Page returns the command's page in docs/reference/commands, in Markdown.
func (c *Command) Page() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# barnabas %s\n\n%s.\n\n", c.Name, c.Short)
	if long := c.Long; long != "" {
		for _, passage := range c.Passages {
			long = strings.Replace(long, passage.Text, passage.Link, 1)
		}
		fmt.Fprintf(&b, "%s\n\n", long)
	}
	for i := range c.Actions {
		b.WriteString(c.section(&c.Actions[i]))
	}

	b.WriteString(c.optionsSection())
	return b.String()
}

// optionsSection describes the options that no other place describes, and names the rest.
func (c *Command) optionsSection() string {
	var own []Option
	var onIndex, notInScript []string
	onPage := map[string][]string{}
	for _, o := range c.sorted() {
		name := "`--" + o.Name + "`"
		if o.Ours && c.Script != "" && !IsShared(o.Name) {
			notInScript = append(notInScript, name)
		}

		switch {
		case isOnIndex(o):
			onIndex = append(onIndex, name)
		case o.Page != "" && o.Page != c.Name:
			onPage[o.Page] = append(onPage[o.Page], name)
		case !c.onlySelectsAction(o):
			own = append(own, o)
		}
	}

	var b strings.Builder
	b.WriteString("## Options\n\n")
	if len(own) > 0 {
		b.WriteString(optionsTable(own) + "\n")
	}
	for _, page := range slices.Sorted(maps.Keys(onPage)) {
		fmt.Fprintf(&b, "[As in `%s`](%[1]s.md#options): %s.\n\n", page, strings.Join(onPage[page], ", "))
	}
	fmt.Fprintf(&b, "[Common options](README.md#common-options): %s.\n", strings.Join(onIndex, ", "))
	if len(notInScript) > 0 {
		fmt.Fprintf(&b, "\nKafka's `%s` lacks %s.\n", c.Script, strings.Join(notInScript, ", "))
	}
	return b.String()
}

// section returns the part of the page about one action.
func (c *Command) section(action *Action) string {
	var b strings.Builder
	if action.Word != "" {
		fmt.Fprintf(&b, "## %s\n\n", action.Word)
	}

	sentences := []string{"`" + c.usage(action) + "`"}
	aliases := action.aliases()
	if o, ok := c.Option(action.Word); ok && c.onlySelectsAction(o) {
		aliases = append(aliases, "--"+o.Name)
	}
	if len(aliases) > 0 {
		sentences[0] += " (or `" + strings.Join(aliases, "`, `") + "`)"
	}
	text := strings.TrimSpace(action.Summary + " " + action.Details)
	if text != "" {
		sentences = append(sentences, text)
	}
	fmt.Fprintf(&b, "%s\n\n", strings.Join(sentences, "\n\n"))

	if options := slices.Concat(action.Options, action.Rare); len(c.Actions) > 1 && len(options) > 0 {
		fmt.Fprintf(&b, "It takes `--%s`.\n\n", strings.Join(options, "`, `--"))
	}
	fmt.Fprintf(&b, "```\n%s\n```\n\n", strings.Join(action.Examples, "\n"))
	return b.String()
}

func optionsTable(options []Option) string {
	var b strings.Builder
	b.WriteString("| option | what it does |\n|---|---|\n")

	cell := strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;", ">", "&gt;")
	for _, o := range options {
		fmt.Fprintf(&b, "| `%s` | %s |\n", strings.ReplaceAll(o.head(), "|", `\|`), cell.Replace(o.describe()))
	}
	return b.String()
}
