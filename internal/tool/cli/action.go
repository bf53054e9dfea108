package cli

import (
	"errors"
	"slices"
	"strings"
)

// Effect is what a command line does to a cluster or to files. It decides whether the command line
// may omit its cluster, and whether a surplus argument can be a dangerous mistake.
type Effect int

const (
	// Changes needs a named cluster, except in a dry run. It is the zero value, so that a
	// forgotten effect is the safe one.
	Changes Effect = iota
	// Adds changes something, but may use the default cluster, as creating and producing do.
	Adds
	// Reads changes nothing, and may use the default cluster.
	Reads
)

// Action is one thing that a command does. Parsing, help, completion and the reference follow from it.
type Action struct {
	// Word selects the action, as in "topics create". If the command has an option of that name, the
	// word sets that option. Otherwise the word stays the first of [Args.Rest]. A command's only
	// action has no word, nor has what "rebalance" does without one.
	Word string
	// Aliases are other words for it. "ls" and "rm" need not be listed.
	Aliases []string
	// Default is set if a command line without a word means this action, which must be an option too.
	Default bool

	// Summary is one sentence. That of an action without a word defaults to the command's Short.
	Summary string
	// Details are the few sentences that a user must know before trying it.
	Details string

	// Operands is what follows the word in the usage line, as in "TOPIC...".
	Operands string
	// Operand is the option that the first positional argument sets.
	Operand string
	// OperandFor, if set, chooses the operand by the other options. It returns "" if there is none.
	OperandFor func(*Args) string
	// Second is the option that the positional argument after the operand sets.
	Second string
	// Several is set if several names may follow the word. They are all values of the operand.
	Several bool
	// Pairs is the option that gets each name=value after the word and the operand.
	Pairs string

	// Options are those that the action's help describes, in order, without the connection options.
	Options []string
	// Rare are its other options, which the help only names.
	Rare []string
	// Texts replaces the text of an option that means something else in another action.
	Texts map[string]string
	// Examples are command lines that a test runs.
	Examples []string

	Effect Effect
	// EffectOf, if set, replaces Effect where options decide.
	EffectOf func(*Args) Effect
	// NoDefaultCluster is set if the action can do without a cluster, so that none must be supplied.
	NoDefaultCluster bool
}

// ErrUnhandledAction ends a dispatch that has no case for the action. Its last case must not stand
// in: an action that is added to a command would then delete, or reset, until someone notices.
var ErrUnhandledAction = errors.New("the command has no code for this action, which is a bug; nothing was changed")

// commonAliases are what people type for the same action in every command.
var commonAliases = map[string][]string{"list": {"ls"}, "delete": {"rm"}, "remove": {"rm"}}

func (a *Action) aliases() []string { return slices.Concat(commonAliases[a.Word], a.Aliases) }

// EffectOn returns the effect of a command line of this action.
func (a *Action) EffectOn(args *Args) Effect {
	if a.EffectOf != nil {
		return a.EffectOf(args)
	}
	return a.Effect
}

// Takes reports whether an option is one of the action's own.
func (a *Action) Takes(option string) bool {
	return option == a.Operand || slices.Contains(a.Options, option) || slices.Contains(a.Rare, option)
}

// Action returns the action of a word or of one of its aliases, or nil.
func (c *Command) Action(word string) *Action {
	for i := range c.Actions {
		if action := &c.Actions[i]; action.Word == word || slices.Contains(action.aliases(), word) {
			return action
		}
	}
	return nil
}

// ActionWords returns the words of the actions, in the order of the help.
func (c *Command) ActionWords() (words []string) {
	for _, action := range c.Actions {
		if action.Word != "" {
			words = append(words, action.Word)
		}
	}
	return words
}

// isOption reports whether the action is also an option, as "topics --list" is.
func (c *Command) isOption(action *Action) bool {
	return slices.ContainsFunc(c.Options, func(o Option) bool { return o.Name == action.Word })
}

// namedActions returns the actions that a command line names. More than one is an error that Run reports.
func (c *Command) namedActions(a *Args) (named []*Action) {
	for i := range c.Actions {
		action := &c.Actions[i]
		isNamed := a.Has(action.Word)
		if action.Word != "" && !c.isOption(action) {
			isNamed = len(a.Rest) > 0 && a.Rest[0] == action.Word
		}
		if isNamed {
			named = append(named, action)
		}
	}
	return named
}

// defaultAction returns the action of a command line that names none, or nil.
func (c *Command) defaultAction() *Action {
	for i := range c.Actions {
		if action := &c.Actions[i]; action.Word == "" || action.Default {
			return action
		}
	}
	return nil
}

// chosenActions returns the named actions, or else the default one.
func (c *Command) chosenActions(a *Args) []*Action {
	named := c.namedActions(a)
	if action := c.defaultAction(); len(named) == 0 && action != nil {
		return []*Action{action}
	}
	return named
}

// lacksAction reports whether a command line must name an action, and does not.
func (c *Command) lacksAction(a *Args) bool {
	if len(c.Actions) == 0 || c.OwnArgs || len(c.namedActions(a)) > 0 {
		return false
	}
	action := c.defaultAction()
	if action == nil {
		return true
	}

	// The default action takes one name. "configs unset orders" has a wrong action, not two names.
	takesName := action.Default && (action.Operand != "" || action.OperandFor != nil)
	return takesName && len(a.Rest) > 0 && !c.isNameOfDefaultAction(a)
}

// onlyReads reports whether a command line changes nothing.
func (c *Command) onlyReads(a *Args) bool {
	chosen := c.chosenActions(a)
	return len(chosen) > 0 && !slices.ContainsFunc(chosen, func(action *Action) bool { return action.EffectOn(a) != Reads })
}

// mayOmitCluster reports whether a command line gets the default cluster if it names none. A forgotten
// --profile must never delete something on whichever cluster happens to be the default.
func (c *Command) mayOmitCluster(a *Args) bool {
	chosen := c.chosenActions(a)
	needsName := func(action *Action) bool {
		return action.NoDefaultCluster || action.EffectOn(a) == Changes && !a.Has(DryRun.Name)
	}
	return c.hasDefaultCluster() && len(chosen) > 0 && !slices.ContainsFunc(chosen, needsName)
}

// hasDefaultCluster reports whether the command is a client that a default address can be given to.
func (c *Command) hasDefaultCluster() bool {
	return !c.isScript && c.hasOption(profileOption.Name) && c.hasOption(Bootstrap.Name)
}

// path returns what a user types for an action, or for the command if action is nil.
func (c *Command) path(action *Action) string {
	if action == nil {
		return c.Name
	}
	return strings.TrimSpace(c.Name + " " + action.Word)
}

func (c *Command) summary(action *Action) string {
	if action.Summary == "" {
		return c.Short + "."
	}
	return action.Summary
}

func (c *Command) usage(action *Action) string {
	return strings.TrimSpace("barnabas " + c.path(action) + " " + action.Operands)
}
