package catalog

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/schema"
	"barnabas/internal/security/acl"
)

// This file finds the topics that validate by a subject, and protects them from its new versions.

// TopicSubjects returns the subjects that a topic validates by and that are named after it alone.
func TopicSubjects(topic string, rules *config.SchemaRules) (subjects []string) {
	if rules.Key == config.TopicName {
		subjects = append(subjects, topic+"-key")
	}
	if rules.Value == config.TopicName {
		subjects = append(subjects, topic+"-value")
	}
	return subjects
}

// PossibleTopics returns the topics after which a subject may be named: each part of it that precedes a hyphen.
func PossibleTopics(subject string) (topics []string) {
	_, name := split(subject)
	for end := range len(name) {
		if name[end] == '-' && topicname.IsLegal(name[:end]) {
			topics = append(topics, name[:end])
		}
	}
	return topics
}

// ValidatesBy reports whether a topic with these rules, which may be nil, validates by a subject that is
// named after it, in whichever context. records are the names of the records of the subject's schema, if known.
func ValidatesBy(topic string, rules *config.SchemaRules, subject string, records ...string) bool {
	_, name := split(subject)
	rest, isNamed := strings.CutPrefix(name, topic+"-")
	switch {
	case rules == nil || !isNamed:
		return false
	case slices.Contains(TopicSubjects(topic, rules), name):
		return true
	case rules.Key != config.TopicRecordName && rules.Value != config.TopicRecordName:
		return false
	}

	// The subjects orders-value and orders-eu-value belong to other strategies and topics, unless
	// their schema really gives a record such a name.
	isOrdinaryName := rest != "key" && rest != "value" && !strings.Contains(rest, "-")
	return isOrdinaryName || slices.Contains(records, rest)
}

// RecordNames returns the names of a schema's records, without nested ones.
func RecordNames(parsed *schema.Parsed, format schema.Format) (names []string) {
	if format != schema.Protobuf {
		return []string{parsed.RecordName(nil)}
	}
	for i := 0; ; i++ {
		name := parsed.RecordName([]int{i})
		if name == "" {
			return names
		}
		names = append(names, name)
	}
}

// TopicRules has, by topic, what it validates. That is nil for a topic that validates nothing or does not exist.
type TopicRules map[string]*config.SchemaRules

// UnreadTopics is the error of a request that must be decided again, with these topics in its TopicRules.
type UnreadTopics []string

// Error names the topics.
func (u UnreadTopics) Error() string {
	return "the configs of these topics have not been read: " + strings.Join(u, ", ")
}

// validatingTopics returns the topics that validate by one of the subjects.
// It needs no rules of those for which skip is true.
func (q *Request) validatingTopics(subjects, records []string, skip func(topic string) bool) ([]string, error) {
	if q.TopicRules == nil {
		return nil, nil
	}

	var validating, unread []string
	for _, name := range subjects {
		for _, topic := range slices.DeleteFunc(PossibleTopics(name), skip) {
			if rules, isRead := q.TopicRules[topic]; !isRead {
				unread = append(unread, topic)
			} else if ValidatesBy(topic, rules, name, records...) {
				validating = append(validating, topic)
			}
		}
	}
	if len(unread) > 0 {
		return nil, UnreadTopics(unread)
	}

	slices.Sort(validating)
	return validating, nil
}

// authorizeAlias keeps a stranger from blocking a subject's producers. Once a topic validates through an
// alias, Write no longer suffices for a new version of the target.
func (q *Request) authorizeAlias(subject, target string) error {
	if target == setting[string](q.configs[subject], "alias") { // tools send a whole config back to change one field
		return nil
	}
	return q.authorize(acl.AlterConfigs, target)
}

// aliasesOf returns the subjects for which [Catalog.Find] accepts the versions of this one.
func (c *Catalog) aliasesOf(subject string) (aliases []string) {
	_, name := split(subject)
	for alias, settings := range c.configs {
		if settings["alias"] == nil || contextOf(alias) != defaultContext {
			continue
		}
		if _, target := split(c.resolveAlias(alias)); target == name {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}

// authorizeNewVersion keeps a producer from replacing the schema that checks its records. It asks for
// the right that could also turn the check off. An alias does not bind its target's owner, in whose
// hands it has put the schema.
func (q *Request) authorizeNewVersion(subject string, records []string) error {
	if q.Access == nil {
		return nil
	}

	mayConfigure := func(topic string) bool { return q.Access.Allows(acl.AlterConfigs, topic) }
	own := schema.TopicOfSubject(subject)
	subjects := []string{subject}
	if !mayConfigure(own) {
		subjects = append(subjects, q.aliasesOf(subject)...)
	}

	topics, err := q.validatingTopics(subjects, records, mayConfigure)
	for _, topic := range topics {
		if q.TopicRules[topic].WarnOnly {
			continue
		}
		q.Access.Denied(acl.AlterConfigs, topic)
		by, needed := "subject", "that topic"
		if !ValidatesBy(topic, q.TopicRules[topic], subject, records...) {
			by, needed = "an alias of subject", "the topic "+own+", or on each topic that rejects records by it"
		}
		return Errorf(Forbidden, "Not authorized: %s rejects records by %s '%s', so a new version needs AlterConfigs "+
			"on %s. Register the schema before you deploy its producer", q.nameTopic(topic), by, subject, needed)
	}
	return err
}

// checkUsable keeps a schema from stopping a topic that checks payloads by it, or from letting records pass that
// it seems to exclude. Elsewhere such a schema does no harm, since clients have validators of their own.
func (q *Request) checkUsable(subject string, c *candidate) error {
	if q.TopicRules == nil {
		return nil
	}
	_, cause := c.parsed.Compile()
	if ambiguity := c.parsed.Ambiguity(); ambiguity != nil {
		// A version that the subject has, even a soft-deleted one, already checks records.
		if stored, err := q.find(subject, c, func(*version) bool { return true }); stored != nil || err != nil {
			return err
		}
		cause = ambiguity
	}
	if cause == nil {
		return nil
	}

	subjects := append(q.aliasesOf(subject), subject)
	topics, err := q.validatingTopics(subjects, RecordNames(c.parsed, c.format), func(string) bool { return false })
	for _, topic := range topics {
		if q.TopicRules[topic].Level != config.LevelID {
			const format = "Invalid schema: %s checks payloads by this subject, and brokers cannot use the schema for that: %.2000v"
			return Errorf(InvalidSchema, format, q.nameTopic(topic), cause)
		}
	}
	return err
}

// nameTopic does not reveal a topic that ACLs hide from the sender.
func (q *Request) nameTopic(topic string) string {
	if q.Access != nil && !q.Access.Allows(acl.Describe, topic) {
		return "a topic that you may not describe"
	}
	return fmt.Sprint("topic ", topic)
}
