package config

import (
	"regexp"
	"strings"

	"barnabas/internal/protocol/topicname"
)

const visibleTopicsKey = "log.flush.visible.topics"

// unsetEmptyVisibleTopics keeps a blank in a template from turning fsync off. That takes the value "none".
func unsetEmptyVisibleTopics(static map[string]string) {
	if len(splitPatterns(trim(static[visibleTopicsKey]))) == 0 {
		delete(static, visibleTopicsKey)
	}
}

// FlushVisibleTopics matches the topics of log.flush.visible.topics. It is nil if the list is empty.
// The value "none" is a name like any other, so that a topic which has that name keeps its fsync.
func (b *Broker) FlushVisibleTopics() *regexp.Regexp { return b.visibleTopics }

// BackupExcludedTopics matches the topics of backup.exclude.topics. It is nil if there are none.
func (b *Broker) BackupExcludedTopics() *regexp.Regexp { return b.unsavedTopics }

func (b *Broker) deriveTopicPatterns(p *problems) {
	b.visibleTopics = topicPattern(p, visibleTopicsKey, splitPatterns(b.String(visibleTopicsKey)))

	// As a pattern, orders.v1 would also leave orders-v1 without a backup.
	excluded := splitPatterns(b.String("backup.exclude.topics"))
	for i, pattern := range excluded {
		if topicname.IsLegal(pattern) {
			excluded[i] = regexp.QuoteMeta(pattern)
		}
	}
	b.unsavedTopics = topicPattern(p, "backup.exclude.topics", excluded)
}

func topicPattern(p *problems, key string, patterns []string) *regexp.Regexp {
	if len(patterns) == 0 {
		return nil
	}
	pattern, err := regexp.Compile("^(?:" + strings.Join(patterns, "|") + ")$")
	if err != nil {
		p.add(BadValue, key, key+": expected topic names or regular expressions, such as .* for all topics: "+err.Error())
	}
	return pattern
}

// splitPatterns splits at commas, semicolons and spaces, which no topic name has,
// except inside brackets or braces.
func splitPatterns(text string) (patterns []string) {
	depth, start := 0, 0
	for i, r := range text + "," {
		switch {
		case r == '[' || r == '{':
			depth++
		case r == ']' || r == '}':
			depth--
		case i == len(text) || depth <= 0 && strings.ContainsRune(",; \t", r):
			if pattern := strings.Trim(text[start:i], `"'`); pattern != "" {
				patterns = append(patterns, pattern)
			}
			start = i + 1
		}
	}
	return patterns
}
