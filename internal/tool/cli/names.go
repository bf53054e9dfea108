package cli

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"barnabas/internal/java/javaregex"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/topicname"

	"github.com/twmb/franz-go/pkg/kadm"
)

// TopicFilter is TopicFilter.IncludeList of Kafka's tools: a regular expression
// with a comma for |.
func TopicFilter(expression string) (func(topic string, hideInternal bool) (bool, error), error) {
	p, err := javaregex.CompileWhole(strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(strings.TrimSpace(expression)), `"'`))
	if err != nil {
		return nil, Terse("The pattern %s is not a regular expression: %v", expression, err)
	}
	return func(topic string, hideInternal bool) (bool, error) {
		if hideInternal && topicname.IsInternal(topic) {
			return false, nil
		}
		return p.Match(topic)
	}, nil
}

// TopicPattern returns the expression of --topic.
func (c *Call) TopicPattern() string {
	if c.takesNamesLiterally() {
		return topics.QuoteNames(c.Args.Text("topic"))
	}
	return c.Args.Text("topic")
}

// takesNamesLiterally reports whether a legal topic name in --topic is no pattern. As one, orders.v1
// also matches orders-v1, which only a command that reads may get wrong.
func (c *Call) takesNamesLiterally() bool {
	return c.Args.Positional("topic") || !c.Command.onlyReads(c.Args)
}

// MatchingTopics returns the topics that match a filter, by name; "" matches all.
func MatchingTopics(all kadm.TopicDetails, expression string, hideInternal bool) ([]string, error) {
	allows, err := TopicFilter(cmp.Or(expression, ".*"))
	if err != nil {
		return nil, err
	}
	var names []string
	for _, t := range all.Names() {
		if ok, err := allows(t, hideInternal); err != nil {
			return nil, err
		} else if ok {
			names = append(names, t)
		}
	}
	slices.Sort(names)
	return names, nil
}

// SelectedTopics returns the topics that --topic and --exclude-internal select.
func (c *Call) SelectedTopics(all kadm.TopicDetails) ([]string, error) {
	pattern := c.TopicPattern()
	// An unset shell variable gives an empty pattern, with which Kafka's script selects nothing.
	if c.Script && c.Args.Has("topic") && pattern == "" {
		return nil, nil
	}
	return MatchingTopics(all, pattern, c.Args.Has("exclude-internal"))
}

// Collides reports whether a topic's name may be that of another in metrics.
func Collides(topic string) bool { return strings.ContainsAny(topic, "._") }

// HashOrder sorts keys into the iteration order of a java.util.HashMap of that size.
func HashOrder(keys []string, entries int) {
	capacity := 16
	for entries > capacity*3/4 {
		capacity *= 2
	}
	bucket := func(s string) uint32 {
		var h uint32
		for _, u := range utf16.Encode([]rune(s)) {
			h = 31*h + uint32(u)
		}
		return (h ^ h>>16) & uint32(capacity-1)
	}
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(bucket(a), bucket(b)) })
}

func JoinInts(list []int32, between string) string {
	var b strings.Builder
	for i, n := range list {
		if i > 0 {
			b.WriteString(between)
		}
		b.WriteString(Itoa(n))
	}
	return b.String()
}

// SortedKeys are a map's keys in order.
func SortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func Itoa(n int32) string { return strconv.Itoa(int(n)) }

func Atoi(s string) (int32, error) {
	n, err := strconv.ParseInt(s, 10, 32)
	return int32(n), err
}

// WarnOfMissingTopics names the entries of --topic that are legal names and select no topic.
func (c *Call) WarnOfMissingTopics(all kadm.TopicDetails) {
	for entry := range strings.SplitSeq(c.Args.Text("topic"), ",") {
		name := strings.TrimSpace(entry)
		if _, exists := all[name]; exists || !topicname.IsLegal(name) {
			continue
		}
		matches, _ := MatchingTopics(all, name, false) // a legal name is a valid pattern
		if len(matches) == 0 || c.takesNamesLiterally() {
			c.Warnf("topic %q does not exist.%s", name, DidYouMean(name, all.Names()))
		}
	}
}
