package cli

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"barnabas/internal/sys/spelling"
)

// Option is one of a command's options.
type Option struct {
	Name     string   // without the dashes
	Short    string   // another name of one letter, which Kafka's script has too
	Aliases  []string // other names, such as a letter, under the name barnabas only
	Arg      string   // a short noun for the value, such as "file"; "" if it takes none
	Optional bool     // the value may be left out
	Default  string
	Text     string
	Required bool     // only for the help; the command checks it
	Values   []string // the allowed values, for completion
	Topic    bool     // the value is the name of a topic, for completion
	Group    bool     // the value is the name of a group, for completion
	Property bool     // the value begins with the name of a property of topics or brokers, for completion
	Ours     bool     // Kafka's script does not have it
	Page     string   // if several commands have it, the one whose page in the reference describes it

	// Separator is set if the value is punctuation, which may be attached to the option's letter, as in -K:.
	Separator bool
	// Unit is set if the value is a number of these, for which a duration such as 90s may be given.
	Unit time.Duration
	// Timestamp is set if the value is in milliseconds since the epoch, for which a time or an age may be given.
	Timestamp bool

	outsideScript bool
}

// OutsideScript returns the option as one that is not recognized under the name of Kafka's script.
func (o Option) OutsideScript() Option {
	o.Ours = true
	o.outsideScript = true
	return o
}

// Args is a parsed command line.
type Args struct {
	Options []Option
	values  map[string][]string // has a key for each option given, even without a value
	Rest    []string            // the positional arguments

	positional string // the option whose value was given as a positional argument, or ""
	// trailing has the words that no option has taken, although they directly follow one.
	trailing []trailingWord
}

// Option returns the option of a name or of another name for it.
func (c *Command) Option(name string) (Option, bool) {
	for _, o := range slices.Concat(c.Options, c.commonOptions()) {
		if o.Name == name || o.Short == name && name != "" || slices.Contains(o.Aliases, name) {
			return o, true
		}
	}
	return Option{}, false
}

// Parse reads a command line as jopt-simple's OptionParser(false) does. The error is
// a *UsageError, and comes with the arguments before the mistake.
func (c *Command) Parse(args []string) (*Args, error) {
	a := &Args{Options: slices.Concat(c.Options, c.commonOptions()), values: map[string][]string{}}
	var previous string // the option that ends just before args[i], or ""
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			a.Rest = append(a.Rest, args[i+1:]...)
			break
		}
		if !strings.HasPrefix(arg, "-") || arg == "-" {
			a.Rest = append(a.Rest, arg)
			if previous != "" {
				a.trailing = append(a.trailing, trailingWord{arg, previous, a.Text(previous)})
			}
			previous = ""
			continue
		}

		typed, value, given := strings.Cut(arg, "=")
		name := strings.TrimPrefix(strings.TrimPrefix(typed, "-"), "-")
		if arg == "-h" {
			name = "help"
		}
		o, ok := c.Option(name)
		if !ok && !given {
			o, value, ok = c.joinedOption(arg)
			given = ok
		}
		if !ok {
			return a, c.unknownOption(typed)
		}
		isAlias := name != o.Name && name != o.Short
		name = o.Name
		previous = name
		if _, ok := a.values[name]; !ok {
			a.values[name] = nil
		}
		switch {
		case o.Arg == "" && given && !c.isScript && name != "version" && !slices.Contains([]string{"true", "t", "yes", "1"}, strings.ToLower(value)):
			// Kafka's scripts ignore the value, so that --execute=false executes. For --version see mistakesVersion.
			return a, Terse("--%s takes no value. To turn it off, leave it out.", name)
		case o.Arg == "" && given:
			a.trailing = append(a.trailing, trailingWord{word: value, option: name})
			continue
		case o.Arg == "":
			continue
		case given:
		case o.Optional:
			if i+1 == len(args) || strings.HasPrefix(args[i+1], "-") {
				continue
			}
			i++
			value = args[i]
		case i+1 == len(args):
			return a, Usage("%s needs a value.", typed)
		default:
			i++
			value = args[i]
		}

		// In other tools, -b and --brokers take the ids of brokers.
		if name == Bootstrap.Name && isAlias && areIDs(value) {
			return a, Terse("%s takes addresses, such as %s, and not the ids of brokers.", typed, DefaultServer)
		}
		a.values[name] = append(a.values[name], value)
	}
	return a, nil
}

// joinedOption reads a letter with its value, as in -n5 and -ojson. Other values would make a
// misspelled -partitons an option.
func (c *Command) joinedOption(arg string) (o Option, value string, ok bool) {
	if c.isScript || len(arg) < 3 {
		return Option{}, "", false
	}
	o, ok = c.Option(arg[1:2])
	value = arg[2:]
	isSeparator := o.Separator && strings.IndexFunc(value, unicode.IsLetter) != 0
	return o, value, ok && o.Arg != "" && (isNumber(value) || isSeparator || slices.Contains(o.Values, value))
}

func areIDs(list string) bool { return list != "" && strings.Trim(list, "0123456789, ") == "" }

// Nearest returns the known name that name is probably a misspelling of, or "".
func Nearest(name string, known []string) string {
	best, least := "", 3
	for _, k := range known {
		if len(name) >= len(k)+least {
			continue
		}
		if d := spelling.Distance(name, k); d < least && d < len(name) {
			best, least = k, d
		}
	}
	return best
}

// Has reports whether an option was given.
func (a *Args) Has(name string) bool {
	_, ok := a.values[name]
	return ok
}

// Positional reports whether the value of an option was given as a positional argument.
func (a *Args) Positional(name string) bool { return a.positional == name }

// All returns the values of an option that may be given several times.
func (a *Args) All(name string) []string { return a.values[name] }

// Set replaces the values of an option, for one that has another name too.
func (a *Args) Set(name string, values ...string) { a.values[name] = values }

// One returns the value of an option, or its default, or "". The error is a
// *UsageError when it was given more than once.
func (a *Args) One(name string) (string, error) {
	list := a.values[name]
	if len(list) > 1 {
		return "", Terse("--%s takes one value, but was given %d times.", name, len(list))
	}
	if len(list) == 1 {
		return list[0], nil
	}
	for _, o := range a.Options {
		if o.Name == name {
			return o.Default, nil
		}
	}
	return "", nil
}

// Files splits an option's comma-separated file names. The error is a *UsageError if
// the option is repeated or has no name.
func (a *Args) Files(name string) (files []string, err error) {
	list, err := a.One(name)
	for file := range strings.SplitSeq(list, ",") {
		if file = strings.TrimSpace(file); file != "" {
			files = append(files, file)
		}
	}
	if len(files) == 0 && err == nil {
		err = Usage("--%s is empty.", name)
	}
	return files, err
}

// Text is One without its error: the last value counts.
func (a *Args) Text(name string) string {
	if list := a.values[name]; len(list) > 0 {
		return list[len(list)-1]
	}
	s, _ := a.One(name) // not given more than once
	return s
}

// Integer parses an option as an integer of the given bit size; ok reports whether it
// has a value.
func (a *Args) Integer(name string, bits int) (n int64, ok bool, err error) {
	s, err := a.One(name)
	if err != nil || s == "" && !a.Has(name) {
		return 0, false, err
	}
	n, err = strconv.ParseInt(s, 10, bits)
	if errors.Is(err, strconv.ErrRange) {
		return 0, false, Usage("--%s %s is out of range.", name, s)
	}
	if err != nil {
		return 0, false, Usage("--%s takes a whole number, not %q.", name, s)
	}
	return n, true, nil
}

// Require returns the usage error for the first of names that was not given.
func (a *Args) Require(names ...string) error {
	for _, name := range names {
		if !a.Has(name) {
			return &UsageError{Message: "--" + name + " is missing.", Examples: true, missing: name}
		}
	}
	return nil
}

// Exclude returns the usage error if name was given beside one of others.
func (a *Args) Exclude(name string, others ...string) error {
	if a.Has(name) {
		for _, o := range others {
			if o != name && a.Has(o) {
				return Usage("--%s does not go together with --%s.", name, o)
			}
		}
	}
	return nil
}

// Count returns how many of names were given.
func (a *Args) Count(names ...string) (n int) {
	for _, name := range names {
		if a.Has(name) {
			n++
		}
	}
	return n
}

// OnlyWith returns a usage error if one of options was given, and action is none of actions.
func (a *Args) OnlyWith(action string, actions []string, options ...string) error {
	for _, option := range options {
		if a.Has(option) && !slices.Contains(actions, action) {
			return Usage("--%s is only for %s.", option, strings.Join(actions, " and "))
		}
	}
	return nil
}

// Trimmed returns the distinct values of an option, without surrounding spaces.
func (a *Args) Trimmed(option string) (values []string) {
	for _, v := range a.All(option) {
		v = strings.TrimSpace(v)
		if !slices.Contains(values, v) {
			values = append(values, v)
		}
	}
	return values
}
