package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// column is the width that jopt-simple gives the left column.
const column = 41

// sorted returns all options by name.
func (c *Command) sorted() []Option {
	list := append(slices.Clone(c.Options), CommonOptions...)
	slices.SortFunc(list, func(a, b Option) int { return strings.Compare(a.Name, b.Name) })
	return list
}

func (o Option) head() string {
	if o.Short != "" {
		o.Name += ", -" + o.Short
	}
	switch {
	case o.Arg == "":
		return "--" + o.Name
	case o.Optional:
		return "--" + o.Name + " [" + o.Arg + "]"
	}
	return "--" + o.Name + " <" + o.Arg + ">"
}

const serverDefault = "Reading, creating and producing default to $" + ServerVariable + ", else " + DefaultServer

func (c *Command) describe(o Option) string {
	text := o.Text
	if o.Name == "bootstrap-server" && c.OmitsServer != nil {
		text += " " + serverDefault
		if c.Script != "" {
			text += ", except under the script's name"
		}
		text += "."
	} else if o.Required {
		text = "REQUIRED: " + text
	}
	if o.Unit > 0 {
		text += " (Or a duration with its unit, as in 2m.)"
	}
	if o.Timestamp {
		text += " (Or a time or an age, as in 2026-01-31T12:00:00Z or 90m.)"
	}
	if o.Default != "" {
		text += " (default: " + o.Default + ")"
	}
	if slices.Contains(c.Actions, o.Name) {
		text += " (Also: barnabas " + c.Name + " " + o.Name + ".)"
	}
	if o.Ours && c.Script != "" {
		text += " (Not in Kafka's script.)"
	}
	return text
}

func (c *Command) printTable(w io.Writer) {
	fmt.Fprintf(w, "%-*s%s\n%-*s%s\n", column, "Option", "Description", column, "------", "-----------")
	for _, o := range c.sorted() {
		head := o.head()
		for i, line := range wrap(c.describe(o), 39) {
			if i > 0 {
				line = "  " + line
			}
			if len(head) >= column {
				fmt.Fprintln(w, head)
				head = ""
			}
			fmt.Fprintf(w, "%-*s%s\n", column, head, line)
			head = ""
		}
	}
}

// PrintHelp prints what the command is for, and its options.
func (c *Command) PrintHelp(w io.Writer) {
	purpose := c.Purpose // a script's is one line
	if c.Script == "" {
		purpose = paragraphs(purpose) + "\n"
	}
	fmt.Fprintln(w, purpose)
	if c.Long != "" {
		fmt.Fprintf(w, "\n%s\n\n", paragraphs(c.Long))
	}
	c.printTable(w)
	if len(c.Example) > 0 {
		fmt.Fprintln(w, "\nExamples:")
		for _, e := range c.Example {
			fmt.Fprintln(w, "  "+e)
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
			lines = append(lines, wrap(line, 100)...)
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
