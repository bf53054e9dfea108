package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// sharedOptions are described once, on the index of the command reference.
var sharedOptions = append([]Option{CommandConfig, profileOption}, CommonOptions...)

// SharedOptionsTable returns the options that the commands' pages only name, in Markdown.
func SharedOptionsTable() string {
	server := Option{Name: Bootstrap.Name, Arg: Bootstrap.Arg}
	server.Text = Bootstrap.Text + " " + serverDefault + ", except under the name of one of Kafka's scripts."
	return new(Command).optionsTable(append([]Option{server}, sharedOptions...))
}

// isShared reports whether the index describes the option as this command takes it.
func (c *Command) isShared(o Option) bool {
	if o.Name == Bootstrap.Name {
		return c.OmitsServer != nil && o.Short == "" && o.Default == ""
	}
	return !o.Required && slices.ContainsFunc(sharedOptions, func(s Option) bool { return s.Name == o.Name && s.Text == o.Text })
}

// Page returns the command's page in docs/reference/commands, in Markdown.
func (c *Command) Page() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# barnabas %s\n\n%s", c.Name, c.Purpose)
	if c.Script != "" {
		fmt.Fprintf(&b, " Invoked as `%s` or `%s.sh`, it behaves as that script of Kafka %s.", c.Script, c.Script, cmp.Or(c.Release, Version))
	}
	b.WriteString("\n\n")

	if c.Long != "" {
		fmt.Fprintf(&b, "%s\n\n", c.Long)
	}
	if len(c.Example) > 0 {
		fmt.Fprintf(&b, "```\n%s\n```\n\n", strings.Join(c.Example, "\n"))
	}

	var own []Option
	var shared []string
	for _, o := range c.sorted() {
		if c.isShared(o) {
			shared = append(shared, "`--"+o.Name+"`")
		} else {
			own = append(own, o)
		}
	}

	if len(own) > 0 {
		b.WriteString(c.optionsTable(own) + "\n")
	}
	fmt.Fprintf(&b, "[Common options](README.md#common-options): %s.\n", strings.Join(shared, ", "))
	return b.String()
}

func (c *Command) optionsTable(options []Option) string {
	var b strings.Builder
	b.WriteString("| option | what it does |\n|---|---|\n")

	cell := strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;", ">", "&gt;")
	for _, o := range options {
		fmt.Fprintf(&b, "| `%s` | %s |\n", strings.ReplaceAll(o.head(), "|", `\|`), cell.Replace(c.describe(o)))
	}
	return b.String()
}
