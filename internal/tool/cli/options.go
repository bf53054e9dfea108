package cli

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Option is one of a command's options.
type Option struct {
	Name     string // without the dashes
	Short    string // another name of one letter, if any
	Arg      string // describes the value; "" if it takes none
	Optional bool   // the value may be left out
	Default  string
	Text     string
	Required bool     // only for the help; the command checks it
	Values   []string // the allowed values, for completion
	Topic    bool     // the value is the name of a topic, for completion
	Group    bool     // the value is the name of a group, for completion
	Property bool     // the value begins with the name of a property of topics or brokers, for completion
	Ours     bool     // Kafka's script does not have it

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
}

func (c *Command) Option(name string) (Option, bool) {
	for _, list := range [][]Option{c.Options, CommonOptions} {
		for _, o := range list {
			if o.Name == name || o.Short == name && name != "" {
				return o, true
			}
		}
	}
	return Option{}, false
}

// Parse reads a command line as jopt-simple's OptionParser(false) does. The
// error is a *UsageError.
func (c *Command) Parse(args []string) (*Args, error) {
	a := &Args{Options: append(slices.Clone(c.Options), CommonOptions...), values: map[string][]string{}}
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			a.Rest = append(a.Rest, args[i+1:]...)
			break
		}
		if !strings.HasPrefix(arg, "-") || arg == "-" {
			a.Rest = append(a.Rest, arg)
			continue
		}
		name, value, given := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(arg, "-"), "-"), "=")
		if arg == "-h" {
			name = "help"
		}
		o, ok := c.Option(name)
		if !ok {
			return nil, Usage("%s is not a recognized option%s", name, c.didYouMean(name))
		}
		name = o.Name
		if _, ok := a.values[name]; !ok {
			a.values[name] = nil
		}
		switch {
		case o.Arg == "" && !c.isScript && slices.Contains([]string{"false", "no", "0"}, strings.ToLower(value)):
			// Kafka's scripts ignore the value, so that --execute=false executes.
			return nil, Terse("--%s takes no value. To turn it off, leave it out.", name)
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
			return nil, Usage("Option %s requires an argument", name)
		default:
			i++
			value = args[i]
		}
		a.values[name] = append(a.values[name], value)
	}
	return a, nil
}

// didYouMean names the option that an unknown one is nearest to, if it is near.
func (c *Command) didYouMean(name string) string {
	var names []string
	for _, o := range c.sorted() {
		names = append(names, o.Name)
	}
	if near := Nearest(name, names); near != "" {
		return "\nDid you mean --" + near + "?"
	}
	return ""
}

// Nearest returns the known name that name is probably a misspelling of, or "".
func Nearest(name string, known []string) string {
	best, least := "", 3
	for _, k := range known {
		if len(name) >= len(k)+least {
			continue
		}
		if d := edits(name, k); d < least && d < len(name) {
			best, least = k, d
		}
	}
	return best
}

// edits returns the Levenshtein distance between a and b.
func edits(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before := row[0]
		row[0] = i + 1
		for j := range len(b) {
			d := before
			if a[i] != b[j] {
				d++
			}
			before = row[j+1]
			row[j+1] = min(d, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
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
		return "", Usage("Found multiple arguments for option %s, but you asked for only one", name)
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
		err = Usage("--%s names nothing", name)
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
	n, e := strconv.ParseInt(s, 10, bits)
	if e != nil {
		return 0, false, Usage("Cannot parse argument '%s' of option %s", s, name)
	}
	return n, true, nil
}

// Require returns the usage error for the first of names that was not given
// (CommandLineUtils.checkRequiredArgs).
func (a *Args) Require(names ...string) error {
	for _, n := range names {
		if !a.Has(n) {
			return Usage("Missing required argument \"[%s]\"", n)
		}
	}
	return nil
}

// Exclude returns the usage error if name was given beside one of others
// (CommandLineUtils.checkInvalidArgs).
func (a *Args) Exclude(name string, others ...string) error {
	if a.Has(name) {
		for _, o := range others {
			if o != name && a.Has(o) {
				return Usage("Option \"[%s]\" can't be used with option \"[%s]\"", name, o)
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
