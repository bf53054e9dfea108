package cli

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/operation"
	"barnabas/internal/sys/escape"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// completionTimeout bounds a completion's request to the cluster.
const completionTimeout = 2 * time.Second

// Complete returns the completions of the last word: option names, or values of the
// preceding option. Topics and groups come from the cluster of --bootstrap-server, or
// FallbackServer. files is set if the word is a file name.
func (c *Command) Complete(ctx context.Context, before []string, last string) (words []string, files bool) {
	if len(before) > 0 {
		name, ok := strings.CutPrefix(before[len(before)-1], "-")
		o, known := c.Option(strings.TrimPrefix(name, "-"))
		if ok && known && o.Arg != "" && !(o.Optional && strings.HasPrefix(last, "-")) {
			return c.values(ctx, o, before, last)
		}
	}
	if !strings.HasPrefix(last, "-") {
		words = c.positionalWords(ctx, before, last)
		if len(words) > 0 {
			return words, false
		}
		if c.Local && c.Words == nil { // its operands are files
			return nil, true
		}
	}
	for _, o := range c.optionsAfter(before) {
		if n := "--" + o.Name; strings.HasPrefix(n, last) {
			words = append(words, n+"\t"+strings.SplitN(o.Text, ". ", 2)[0])
		}
	}
	return words, false
}

// optionsAfter returns the options that may follow: those of the action, if the words name one.
func (c *Command) optionsAfter(before []string) []Option {
	a, _ := c.Parse(before) // what precedes a mistake still names the action
	c.takeActionWord(a)
	named := c.namedActions(a)
	if len(named) != 1 {
		return c.sorted()
	}

	own := slices.Concat(named[0].Options, named[0].Rare, []string{named[0].Operand})
	return slices.DeleteFunc(c.sorted(), func(o Option) bool { return !slices.Contains(own, o.Name) && !IsShared(o.Name) })
}

// positionalWords completes an action, or the name of a topic or group after it.
func (c *Command) positionalWords(ctx context.Context, before []string, last string) []string {
	a, err := c.Parse(before)
	if err != nil && !c.OwnArgs {
		return nil
	}
	a.Set("help") // so that "configs set" is an action: a name is about to follow
	hasWord := !c.isScript && c.takeActionWord(a)
	if len(a.Rest) == 0 && len(c.namedActions(a)) == 0 {
		words := beginningWith(last, c.ActionWords())
		if c.isScript {
			words = slices.DeleteFunc(words, c.hasOption)
		}
		if len(words) > 0 {
			return words
		}
	}
	if c.Words != nil {
		return beginningWith(last, c.Words(ctx, c, before))
	}

	chosen := c.chosenActions(a)
	if c.isScript || len(chosen) != 1 || chosen[0].Word == "create" {
		return nil
	}
	action := chosen[0]
	o, _ := c.Option(action.operand(a, hasWord))
	if (o.Topic || o.Group) && (len(a.Rest) == 0 || action.Several && hasWord) {
		return beginningWith(last, c.ClusterNames(ctx, o, before))
	}
	return nil
}

func (c *Command) values(ctx context.Context, o Option, before []string, last string) (words []string, files bool) {
	all := o.Values
	switch {
	case o.Topic, o.Group:
		all = c.ClusterNames(ctx, o, before[:len(before)-1])
	case o.Name == profileOption.Name:
		all, _ = ProfileNames() // completion shows no errors
	case o.Property:
		all = propertyNames(o, before)
	case strings.Contains(o.Arg, "file"), strings.HasSuffix(o.Name, "-file"), o.Arg == "directory", o.Arg == "path":
		return nil, true
	}
	return beginningWith(last, all), false
}

func beginningWith(prefix string, words []string) []string {
	return slices.DeleteFunc(slices.Clone(words), func(w string) bool { return !strings.HasPrefix(w, prefix) })
}

// propertyNames returns the broker properties if the command line names a broker, else
// the topic properties. Each ends in = if a value must follow.
func propertyNames(o Option, before []string) (all []string) {
	definitions, after := config.TopicDefinitions(), "="
	if slices.Contains(before, "brokers") || slices.Contains(before, "--broker") || slices.Contains(before, "--broker-defaults") {
		definitions = config.BrokerDefinitions()
	}
	if strings.HasPrefix(o.Name, "delete") {
		after = ""
	}
	for _, d := range definitions {
		all = append(all, d.Name+after)
	}
	return all
}

// LookUp returns the names that find gets from the cluster of a command line. It is brief and
// reports no error, as suits a completion or a suggestion.
func (c *Command) LookUp(ctx context.Context, before []string, find func(context.Context, *kgo.Client) []string) []string {
	args, err := c.Parse(before)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	call := &Call{Context: ctx, Command: c, Args: args, Err: io.Discard}
	if call.ResolveConnection(true) != nil {
		return nil
	}
	if !args.Has("bootstrap-server") {
		call.serverOmitted = true
		args.values["bootstrap-server"] = []string{FallbackServer()}
	}
	k, err := call.kafka()
	if err != nil {
		return nil
	}
	defer k.Close()
	// A shell reads one completion from each line, and prints it as it is.
	return slices.DeleteFunc(find(ctx, k), func(name string) bool { return escape.Controls(name, "") != name })
}

// ClusterNames returns the cluster's topics or groups, or nil after an error.
func (c *Command) ClusterNames(ctx context.Context, o Option, before []string) []string {
	return c.LookUp(ctx, before, func(ctx context.Context, k *kgo.Client) []string {
		if o.Group {
			groups, _ := operation.ListGroups(ctx, k) // a partial list is enough
			return groups.Groups()
		}
		topics, _ := kadm.NewClient(k).ListTopicsWithInternal(ctx)
		return topics.Names()
	})
}
