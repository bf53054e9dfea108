package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"
)

const (
	// helpWidth is the most columns that help takes, except in an example.
	helpWidth = 100
	// widestHead is the longest option that shares a line with its text.
	widestHead = 32
)

// sorted returns all options by name.
func (c *Command) sorted() []Option {
	list := slices.Concat(c.Options, c.commonOptions())
	slices.SortFunc(list, func(a, b Option) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// letter returns the option's name of one letter, or "".
func (o Option) letter() string {
	if i := slices.IndexFunc(o.Aliases, func(alias string) bool { return len(alias) == 1 }); i >= 0 {
		return cmp.Or(o.Short, o.Aliases[i])
	}
	return o.Short
}

func (o Option) head() string {
	head := "--" + o.Name
	if letter := o.letter(); letter != "" {
		head = "-" + letter + ", " + head
	}
	switch {
	case o.Arg == "":
		return head
	case o.Optional:
		return head + " [" + strings.ToUpper(o.Arg) + "]"
	}
	return head + " " + strings.ToUpper(o.Arg)
}

// describe returns the text of an option, with what follows from its definition.
func (o Option) describe() string {
	text := o.Text
	if o.Required {
		text += " Required."
	}
	if o.Unit > 0 {
		text += " A duration such as 2m works too."
	}
	if o.Timestamp {
		text += " A time such as 2026-01-31T12:00:00Z, or an age such as 90m, works too."
	}
	if o.Default != "" {
		text += " Default: " + o.Default + "."
	}

	names := slices.DeleteFunc(slices.Clone(o.Aliases), func(alias string) bool { return len(alias) == 1 })
	if len(names) > 0 {
		text += " Also --" + strings.Join(names, " or --") + "."
	}
	return text
}

// printHelpFor prints the help that a command line asks for: its action's, if it names one.
func (c *Command) printHelpFor(w io.Writer, a *Args) {
	c.takeActionWord(a)
	if named := c.namedActions(a); len(named) == 1 {
		c.printAction(w, named[0])
		return
	}
	if action := c.Action(""); action != nil {
		c.printAction(w, action)
		return
	}

	fmt.Fprintf(w, "%s.\n\nUsage: barnabas %s ACTION [options]\n\n", c.Short, c.Name)
	c.printActions(w)
	fmt.Fprintln(w, "\nExamples:")
	const mostExamples = 6
	for _, action := range c.Actions[:min(len(c.Actions), mostExamples)] {
		printExamples(w, action.Examples[:min(len(action.Examples), 1)])
	}
	fmt.Fprintf(w, "\n\"barnabas %s ACTION --help\" shows the options of an action.\n", c.Name)
}

// PrintHelp prints one screen about the command, or about the action that the arguments name.
func (c *Command) PrintHelp(w io.Writer, args ...string) {
	a, _ := c.Parse(slices.Concat(args, []string{"--help"})) // what precedes a mistake still names the action
	c.printHelpFor(w, a)
}

func (c *Command) printActions(w io.Writer) {
	var rows [][2]string
	for i := range c.Actions {
		if action := &c.Actions[i]; action.Word != "" {
			rows = append(rows, [2]string{strings.Join(append([]string{action.Word}, action.aliases()...), ", "), c.summary(action)})
		}
	}
	fmt.Fprintln(w, "Actions:")
	PrintColumns(w, rows)
}

func (c *Command) printAction(w io.Writer, action *Action) {
	fmt.Fprintf(w, "%s\n\nUsage: %s [options]\n", paragraphs(c.summary(action)), c.usage(action))
	if action.Details != "" {
		fmt.Fprintf(w, "\n%s\n", paragraphs(action.Details))
	}
	if action.Word == "" && len(c.Actions) > 1 {
		fmt.Fprintln(w)
		c.printActions(w)
	}
	if len(action.Options) > 0 {
		fmt.Fprintln(w, "\nOptions:")
		printOptions(w, c.optionsOf(action))
	}

	if len(action.Rare) > 0 || c.connectionLine(action) != "" {
		fmt.Fprintln(w)
	}
	if line := c.connectionLine(action); line != "" {
		fmt.Fprintln(w, line)
	}
	if len(action.Rare) > 0 {
		fmt.Fprintln(w, paragraphs(fmt.Sprintf("\"barnabas help --all %s\" also describes %s.", problem.Quote(c.Name), namesOf(action.Rare))))
	}

	fmt.Fprintln(w, "\nExamples:")
	printExamples(w, action.Examples)
}

// namesOf returns the first few names of options.
func namesOf(options []string) string {
	const most = 6
	if len(options) > most {
		return prose.AndMore("--"+strings.Join(options[:most-1], ", --"), len(options)-most+1)
	}
	return "--" + strings.Join(options, ", --")
}

// optionsOf returns the options that an action's help describes.
func (c *Command) optionsOf(action *Action) (options []Option) {
	for _, name := range action.Options {
		o, _ := c.Option(name)
		o.Text = cmp.Or(action.Texts[name], o.Text)
		options = append(options, o)
	}
	return options
}

// connectionLine returns the one line about the options that all clients share, or "".
func (c *Command) connectionLine(action *Action) string {
	server, hasServer := c.Option(Bootstrap.Name)
	if !hasServer || !c.hasOption(profileOption.Name) {
		return ""
	}
	if server.letter() == "" {
		return "Cluster: --bootstrap-server HOST:PORT or --profile NAME."
	}

	const options = ": -b HOST:PORT, --profile NAME, --command-config FILE. JSON: -o json."
	switch option := c.optionThatNeedsCluster(action); {
	case server.Default != "":
	case action.NoDefaultCluster || action.Effect == Changes && action.EffectOf == nil:
		return "Cluster (no default)" + options
	case option != "":
		return "Cluster (no default with --" + option + ")" + options
	}
	return "Cluster (by default " + DefaultServer + ")" + options
}

// optionThatNeedsCluster returns the first option that takes an action's default cluster away, or "".
func (c *Command) optionThatNeedsCluster(action *Action) string {
	names := slices.Concat(action.Options, action.Rare)
	if action.Word == "" { // its help also lists the other actions, such as execute
		names = append(names, c.ActionWords()...)
	}

	for _, name := range names {
		a := &Args{values: map[string][]string{name: nil}}
		if other := c.Action(name); action.EffectOn(a) == Changes || other != nil && other.EffectOn(a) == Changes {
			return name
		}
	}
	return ""
}

// PrintAll prints everything about the command: each action, and each option.
func (c *Command) PrintAll(w io.Writer) {
	fmt.Fprintf(w, "%s.\n", c.Short)
	if c.Long != "" {
		fmt.Fprintf(w, "\n%s\n", paragraphs(c.Long))
	}

	// Under a script's name, an action is an option or a bare word, and the short forms do not exist.
	if c.isScript && slices.ContainsFunc(c.Actions, func(a Action) bool { return a.Word != "" && !c.isOption(&a) }) {
		fmt.Fprintln(w)
		c.printActions(w)
	} else if !c.isScript {
		fmt.Fprintln(w, "\nUsage:")
		for i := range c.Actions {
			fmt.Fprintf(w, "  %s [options]\n", c.usage(&c.Actions[i]))
		}
	}

	fmt.Fprintln(w, "\nOptions:")
	printOptions(w, c.sorted())
	if c.isScript {
		fmt.Fprintf(w, "\n\"barnabas %s --help\" has shorter forms, and examples.\n", c.Name)
	}
}

// printOptions prints each option with its text.
func printOptions(w io.Writer, options []Option) {
	var rows [][2]string
	for _, o := range options {
		head := o.head()
		if o.letter() == "" {
			head = "    " + head
		}
		rows = append(rows, [2]string{head, o.describe()})
	}
	PrintColumns(w, rows)
}

func printExamples(w io.Writer, examples []string) {
	for _, example := range examples {
		fmt.Fprintln(w, "  "+example)
	}
}

// PrintColumns prints names, each with its text wrapped beside it.
func PrintColumns(w io.Writer, rows [][2]string) {
	width := 0
	for _, row := range rows {
		if len(row[0]) <= widestHead {
			width = max(width, len(row[0]))
		}
	}

	for _, row := range rows {
		head := row[0]
		if len(head) > width {
			fmt.Fprintln(w, "  "+head)
			head = ""
		}
		for _, line := range wrap(row[1], helpWidth-width-4) {
			fmt.Fprintf(w, "  %-*s  %s\n", width, head, line)
			head = ""
		}
	}
}

// paragraphs breaks long lines of text; those that a tab indents stay.
func paragraphs(text string) string {
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		if strings.HasPrefix(line, "\t") {
			lines = append(lines, line)
		} else {
			lines = append(lines, wrap(line, helpWidth)...)
		}
	}
	return strings.Join(lines, "\n")
}

func wrap(text string, width int) (lines []string) {
	for paragraph := range strings.SplitSeq(text, "\n") {
		line := ""
		for word := range strings.FieldsSeq(paragraph) {
			if line != "" && len(line)+1+len(word) > width {
				lines = append(lines, line)
				line = ""
			}
			if line != "" {
				line += " "
			}
			line += word
		}
		lines = append(lines, line)
	}
	return lines
}
