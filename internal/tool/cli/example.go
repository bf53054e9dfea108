package cli

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	exampleCluster = regexp.MustCompile(` (-b|--bootstrap-server) localhost:9092| --profile \w+`)
	firstOperand   = regexp.MustCompile(`^(barnabas \S+) \w+`)
	upperCaseWord  = regexp.MustCompile(`[A-Z][A-Z\d:]*`)
	// settingLike matches a number, a duration, a separator or NAME=VALUE.
	settingLike = regexp.MustCompile(`^[-:\d]|=`)
)

// adaptExample returns an example of the help as a usage error offers it. People paste that line, and
// their cluster may well have a topic "orders" or a broker 4, so a change never runs as it stands.
func (c *Call) adaptExample(example string) string {
	adapted := example
	action, isChange := c.Command.exampleAction(example)
	switch {
	case isChange:
		adapted = c.Command.withPlaceholders(example, action)
	case action.Word == "" && action.Operand == "topic" && action.Effect != Reads:
		// Even a consumer without a group can create the topic that it reads.
		adapted = firstOperand.ReplaceAllString(example, "$1 TOPIC")
	}

	bypassesBrokers := strings.Contains(example, "--zookeeper") || strings.Contains(example, "--bootstrap-controller")
	if !c.Command.hasDefaultCluster() || bypassesBrokers {
		return adapted
	}

	withoutCluster := exampleCluster.ReplaceAllString(adapted, "")
	switch cluster := c.clusterInUse(); {
	case isChange && adapted == example:
		// It has no name, so it changes the whole cluster. NameCluster would fill in the long option.
		return withoutCluster + " -b HOST:PORT"
	case withoutCluster != adapted || cluster != defaultCluster() || c.typed(Bootstrap.Name) != "" || c.typed(profileOption.Name) != "":
		return withoutCluster + " " + cluster.Options()
	}
	return adapted
}

// exampleAction returns the action of an example, and whether the example changes something.
func (c *Command) exampleAction(example string) (action *Action, isChange bool) {
	action = &c.Actions[slices.IndexFunc(c.Actions, func(a Action) bool { return slices.Contains(a.Examples, example) })]
	if c.OwnArgs && !c.hasDefaultCluster() { // only Run knows what its arguments are
		return action, false
	}

	_, arguments, _ := strings.Cut(example, "barnabas "+c.Name)
	args, err := c.Parse(strings.Fields(arguments))
	c.takeActionWord(args)
	overwritesFile := strings.Contains(example, " > ")
	return action, err != nil || overwritesFile || !c.onlyReads(args) && !args.Has(DryRun.Name)
}

// withPlaceholders replaces the names, ids and files of an example. Its settings stay, since they
// show the form of a value.
func (c *Command) withPlaceholders(example string, action *Action) string {
	words := strings.Fields(example)
	uses := map[string]int{} // by placeholder
	for i := slices.Index(words, "barnabas") + 2; i < len(words); i++ {
		previous, word := words[i-1], words[i]
		option, _ := c.Option(strings.TrimLeft(previous, "-"))

		switch {
		case strings.HasPrefix(previous, "-") && option.Arg != "":
			words[i] = option.placeholderFor(word)
		case previous == "<" || previous == ">":
			words[i] = "FILE"
		case strings.HasPrefix(word, "-") || strings.ContainsAny(word, "<>=") || c.Action(word) != nil:
		case action.Second != "" && uses[upperCaseWord.FindString(action.Operands)] > 0:
			words[i] = strings.ToUpper(action.Second)
		default:
			words[i] = cmp.Or(upperCaseWord.FindString(action.Operands), "NAME")
		}

		// Two names stay two, as in "--topic TOPIC --as TOPIC2".
		if placeholder := words[i]; placeholder != word && !strings.Contains(placeholder, ":") {
			if uses[placeholder]++; uses[placeholder] > 1 {
				words[i] += strconv.Itoa(uses[placeholder])
			}
		}
	}
	return strings.Join(words, " ")
}

// placeholderFor returns what stands for an example's value of the option, or the value if it names nothing.
func (o Option) placeholderFor(value string) string {
	switch {
	case o.Name == Bootstrap.Name || o.Name == profileOption.Name:
		return value
	case o.Arg == "id":
		return "ID"
	case slices.ContainsFunc(o.Values, func(allowed string) bool { return strings.EqualFold(allowed, value) }) || settingLike.MatchString(value):
		return value
	case strings.HasPrefix(value, "User:"):
		return "User:NAME"
	case o.Topic:
		_, partitions, _ := strings.Cut(value, ":")
		return strings.TrimSuffix("TOPIC:"+partitions, ":")
	case o.Group:
		return "GROUP"
	}
	return upperCaseWord.FindString(strings.ToUpper(o.Arg))
}
