package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/tool/howto"
)

// UsageError reports an invalid command line.
type UsageError struct {
	Message string
	// Examples is set if the message does not itself show a form that works.
	Examples bool

	missing string       // the required option that was not given, or ""
	tasks   []howto.Task // what an unknown action may have meant
}

// Error returns the message.
func (e *UsageError) Error() string { return e.Message }

// Usage returns an error that is printed with the nearest example. The message is a sentence with the cause.
func Usage(format string, args ...any) error {
	return &UsageError{Message: fmt.Sprintf(format, args...), Examples: true}
}

// Terse is Usage for a message that already says what to type.
func Terse(format string, args ...any) error {
	return &UsageError{Message: fmt.Sprintf(format, args...)}
}

// usageLine returns the one line that reports a usage error: the cause, and a form that works.
func (c *Call) usageLine(bad *UsageError) string {
	command := c.Command
	if bad.missing == Bootstrap.Name && !c.Script && c.lacksCluster() {
		return c.askForCluster()
	}
	if !bad.Examples {
		return bad.Message
	}

	message := bad.Message
	if !strings.HasSuffix(message, ".") && !strings.HasSuffix(message, "?") {
		message += "."
	}
	if c.Script { // the examples have short forms that a script lacks
		return fmt.Sprintf("%s See %s --help.", message, cmp.Or(command.Script, command.Name))
	}
	if example := c.nearestExample(message); example != "" && command.Local { // it has no cluster or names to adapt to
		return message + " For example: " + example
	} else if example != "" {
		return message + " For example: " + c.adaptExample(example)
	}
	return fmt.Sprintf("%s See barnabas %s --help.", message, command.Name)
}

// askForCluster is the usage error of a change whose cluster is not named.
func (c *Call) askForCluster() string {
	const sentence = "\"%s\" does not use the default cluster. Name one with %s."
	path := c.Command.path(c.action())

	// The file's credentials are for its own cluster, so any other address would be wrong advice.
	if file := c.Args.Text(CommandConfig.Name); file != "" {
		if _, err := ReadProperties(file); err != nil {
			return ErrorText(err)
		}
		return fmt.Sprintf(sentence, path, "--bootstrap-server HOST:PORT, or with bootstrap.servers in the file of --command-config")
	}

	// The default cluster may not be the one that the user means, so it is named as what it is.
	return fmt.Sprintf(sentence, path, "--profile NAME or --bootstrap-server HOST:PORT") + " The default one is " + defaultCluster().Options() + "."
}

// action returns the one action of the command line, or nil.
func (c *Call) action() *Action {
	if c.Args == nil {
		return nil
	}
	if chosen := c.Command.chosenActions(c.Args); len(chosen) == 1 {
		return chosen[0]
	}
	return nil
}

// WordAction returns the action of a command whose actions are words and not options. The word
// must be the only positional argument that is left.
func (c *Call) WordAction() (*Action, error) {
	action := c.action()
	if action == nil {
		return nil, c.Command.missingAction(c.Args)
	}
	if len(c.Args.Rest) > 1 {
		return nil, Usage("Unexpected argument %q.", withoutValue(c.Args.Rest[1]))
	}
	return action, nil
}

// nearestExample returns the example that has most in common with the command line and with the
// options that the message names.
func (c *Call) nearestExample(message string) string {
	examples := c.Command.examples()
	if action := c.action(); action != nil && len(action.Examples) > 0 {
		examples = action.Examples
	}

	// The examples that name a cluster are mostly changes, which a -b alone must not suggest.
	typed := slices.DeleteFunc(c.Command.optionsAndWords(c.RawArgs), func(name string) bool {
		return name == Bootstrap.Name || name == profileOption.Name
	})
	named := c.Command.optionsAndWords(strings.Fields(message))

	best, most := "", -1
	for _, example := range examples {
		// Two commands may be about two clusters, so neither can be given the user's.
		if strings.Count(example, "barnabas ") > 1 {
			continue
		}
		words := c.Command.optionsAndWords(strings.Fields(example))

		// Whoever asked for a dry run may paste the example, which must then change nothing.
		if slices.Contains(typed, "dry-run") && slices.Contains(words, "execute") {
			continue
		}

		score := 0
		for _, word := range words {
			if slices.Contains(typed, word) {
				score++
			}
			if slices.Contains(named, word) {
				score += 2
			}
		}
		if score > most {
			best, most = example, score
		}
	}
	return best
}

// optionsAndWords returns the options and actions among some words, by their full names.
func (c *Command) optionsAndWords(words []string) (names []string) {
	for _, word := range words {
		name, _, _ := strings.Cut(strings.TrimRight(word, ".,?:"), "=")
		if o, ok := c.Option(strings.TrimLeft(name, "-")); ok && strings.HasPrefix(name, "-") {
			names = append(names, o.Name)
		} else if action := c.Action(name); action != nil && name != "" {
			names = append(names, action.Word)
		}
	}
	return names
}

func (c *Command) examples() (all []string) {
	for _, action := range c.Actions {
		all = append(all, action.Examples...)
	}
	return all
}

// unknownOption is the error for an option as it was typed, without its value.
func (c *Command) unknownOption(typed string) error {
	if advice := c.adviceFor(typed); advice != "" && !c.isScript {
		return Terse("There is no option %s. %s", typed, advice)
	}

	var names []string
	for _, o := range c.sorted() {
		names = append(names, o.Name)
	}
	if near := likelyMeant(strings.TrimLeft(typed, "-"), names); near != "" {
		return Terse("There is no option %s. Did you mean --%s?", typed, near)
	}
	return Usage("There is no option %s.", typed)
}

// adviceFor returns what to type in place of an option that other tools have, or "".
func (c *Command) adviceFor(typed string) string {
	switch advice, ok := c.Instead[typed]; {
	case ok:
		return advice
	case typed == "--json" || typed == "--format":
		return "Use -o json."
	case slices.Contains([]string{"-f", "--force", "--no-confirm"}, typed) && c.hasOption("y"):
		return "To skip the question, use -y."
	}
	return ""
}

// missingAction is the error for a command line that names none of the command's actions.
func (c *Command) missingAction(a *Args) error {
	words := c.ActionWords()
	if len(a.Rest) == 0 {
		return Usage("Name an action: %s.", JoinOr(words))
	}

	// What follows = may be a password whose option was forgotten.
	word, _, _ := strings.Cut(a.Rest[0], "=")
	if advice, ok := c.Instead[word]; ok {
		return Terse("%s has no action %q. %s", c.Name, word, advice)
	}
	question := DidYouMean(word, words)
	if question != "" && !howto.IsWord(word) {
		return Terse("%s has no action %q.%s", c.Name, word, question)
	}

	bad := &UsageError{Message: fmt.Sprintf("%s has no action %q: choose %s.%s", c.Name, word, JoinOr(words), question)}
	if !c.isScript { // the tasks have forms that a script lacks
		bad.tasks = howto.SearchAbout(howto.MostInError, c.Name, word)

		// Whoever types "acls clear" must not be told how to empty a topic.
		bad.tasks = slices.DeleteFunc(bad.tasks, func(t howto.Task) bool {
			return t.Deletes && !strings.HasPrefix(t.Command, "barnabas "+c.Name+" ")
		})
	}
	bad.Examples = len(bad.tasks) == 0
	return bad
}

// JoinOr returns a list as in "a, b or c".
func JoinOr(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}
