package client

import (
	"fmt"
	"regexp"
	"strings"

	"barnabas/internal/protocol/topicname"
)

// TopicFilter selects topics by a regular expression that must match the whole name
// (kafka.consumer.TopicFilter).
type TopicFilter struct {
	expression string
	black      bool
	compiled   *regexp.Regexp
}

// WhiteList selects the topics that match. Surrounding whitespace and quotes and all
// spaces are removed from the expression, and a comma stands for |, so "a, b" selects
// two topics. The syntax is RE2: Java's lookaround and backreferences are errors.
func WhiteList(expression string) (TopicFilter, error) { return newFilter(expression, false) }

// BlackList selects the topics that do not match.
func BlackList(expression string) (TopicFilter, error) { return newFilter(expression, true) }

func newFilter(expression string, black bool) (TopicFilter, error) {
	e := strings.Trim(expression, "\x00\x01\x02\x03\x04\x05\x06\a\b\t\n\v\f\r\x0e\x0f\x10\x11\x12\x13\x14\x15\x16\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f ") // String.trim
	e = strings.ReplaceAll(strings.ReplaceAll(e, ",", "|"), " ", "")
	e = strings.Trim(e, `"'`)
	compiled, err := regexp.Compile(`^(?:` + e + `)$`)
	if err != nil {
		return TopicFilter{}, fmt.Errorf("%w: topic filter %q: %w", ErrOption, expression, err)
	}
	return TopicFilter{e, black, compiled}, nil
}

// String returns the expression as it is stored in ZooKeeper.
func (f TopicFilter) String() string { return f.expression }

// internalTopic is the only internal topic of Kafka 0.8.2 (kafka.common.Topic). All
// members must agree on the topics that a filter matches, so the later
// __transaction_state is not excluded.
const internalTopic = topicname.Offsets

// Allows reports whether the filter selects a topic. hideInternal excludes
// __consumer_offsets (exclude.internal.topics).
func (f TopicFilter) Allows(topic string, hideInternal bool) bool {
	if hideInternal && topic == internalTopic {
		return false
	}
	return f.compiled.MatchString(topic) != f.black
}
