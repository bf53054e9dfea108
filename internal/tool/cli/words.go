package cli

import (
	"slices"
	"strings"
)

// applyWords turns an action word into its option, and names into the operand. Kafka's scripts have
// no such words.
func (c *Call) applyWords() error {
	if c.Script || c.Command.OwnArgs {
		return nil
	}
	a, command := c.Args, c.Command
	hasWord := command.takeActionWord(a)
	if command.lacksAction(a) {
		return nil // that error is the only line to print
	}
	if err := c.rejectPastedOptions(a.Rest); err != nil {
		return err
	}

	if action := c.action(); action != nil {
		if err := command.takeOperands(a, action, hasWord); err != nil {
			return err
		}
	}
	if command.IgnoresArguments {
		return c.ignoreArguments()
	}
	return nil
}

// takeActionWord reports whether the first positional argument is the only action. It replaces an
// alias with the word, and the word with its option if there is one.
func (c *Command) takeActionWord(a *Args) bool {
	if len(a.Rest) == 0 || a.Rest[0] == "" {
		return false
	}
	action := c.Action(a.Rest[0])
	if action == nil || slices.ContainsFunc(c.namedActions(a), c.isOption) {
		return false
	}
	// "configs set" has always described the topic of that name.
	if a.Rest[0] != action.Word && !a.Has("help") && c.isNameOfDefaultAction(a) {
		return false
	}

	if c.isOption(action) {
		a.Set(action.Word)
		a.Rest = a.Rest[1:]
	} else {
		a.Rest[0] = action.Word
	}
	return true
}

// isNameOfDefaultAction reports whether the only positional argument is what the default action works on.
func (c *Command) isNameOfDefaultAction(a *Args) bool {
	action := c.defaultAction()
	return action != nil && len(a.Rest) == 1 && action.operand(a, true) != ""
}

// takeOperands moves the positional arguments that an action takes into its options.
func (c *Command) takeOperands(a *Args, action *Action, hasWord bool) error {
	if action.Word != "" && len(c.namedActions(a)) == 0 {
		if !c.isNameOfDefaultAction(a) {
			return nil
		}
		a.Set(action.Word)
	}

	// A word that is no option stays for Run, and so does what the action does not take.
	words := 0
	if action.Word != "" && !c.isOption(action) {
		words = 1
	}
	rest := a.Rest[words:]

	if operand := action.operand(a, hasWord); operand != "" && len(rest) > 0 {
		// Beside --create, further names have always been ignored with a warning.
		count := 1
		if action.Several && hasWord {
			count = len(rest)
		}
		if i := slices.IndexFunc(rest[:count], isNumber); count > 1 && i >= 0 {
			return Usage("The number %s stands among the names. A count needs its option, and a name that is a number must stand alone.", rest[i])
		}
		if err := c.rejectSplitValue(a, action, rest[:count]); err != nil {
			return err
		}
		a.Set(operand, slices.Clone(rest[:count])...)
		a.positional = operand
		rest = rest[count:]
	}
	if action.Second != "" && len(rest) > 0 && !a.Has(action.Second) {
		a.Set(action.Second, rest[0])
		rest = rest[1:]
	}
	for hasWord && action.Pairs != "" && len(rest) > 0 && strings.Contains(rest[0], "=") {
		a.Set(action.Pairs, append(a.All(action.Pairs), rest[0])...)
		rest = rest[1:]
	}

	a.Rest = slices.Concat(a.Rest[:words], rest)
	if hasWord && action.Pairs != "" && len(rest) > 0 {
		return Usage("Unexpected argument %q: write NAME=VALUE.", withoutValue(rest[0]))
	}
	if hasWord && words == 0 && len(rest) > 0 {
		if err := c.suggestCommas(a, action, rest); err != nil {
			return err
		}
		return Usage("Unexpected argument %q.", withoutValue(rest[0]))
	}
	return nil
}

func isNumber(word string) bool { return word != "" && strings.Trim(word, "0123456789") == "" }

// selectors are the options that select what a command works on, in place of its operand.
var selectors = []string{"all-groups", "include", "whitelist", "blacklist", "topic-id", "topic-partitions"}

// operand returns the option whose value the next positional argument is, or "".
func (a *Action) operand(args *Args, hasWord bool) string {
	name := a.Operand
	if a.OperandFor != nil {
		name = a.OperandFor(args)
	}
	if len(args.All(name)) > 0 || !hasWord && args.Count(selectors...) > 0 {
		return ""
	}
	return name
}

// ignoreArguments warns of the positional arguments, unless one is a mistyped option of a change.
func (c *Call) ignoreArguments() error {
	if err := c.RejectMistypedOptions(c.Args.Rest); err != nil {
		return err
	}
	for _, word := range c.Args.Rest {
		c.Warnf("the argument %q is ignored.%s", withoutValue(word), DidYouMean(word, c.Command.ActionWords()))
	}
	return nil
}

// withoutValue hides what follows =, which may be a password whose option was forgotten.
func withoutValue(word string) string {
	if name, _, ok := strings.Cut(word, "="); ok {
		return name + "=..."
	}
	return word
}
