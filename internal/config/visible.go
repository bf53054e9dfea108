package config

import (
	"regexp"
	"strings"
)

const visibleTopicsKey = "log.flush.visible.topics"

// FlushVisibleTopics matches the topics of log.flush.visible.topics. It is nil if
// there are none.
func (b *Broker) FlushVisibleTopics() *regexp.Regexp { return b.visibleTopics }

func (b *Broker) deriveVisibleTopics(p *problems) {
	patterns := splitPatterns(b.String(visibleTopicsKey))
	if len(patterns) == 0 {
		return
	}
	var err error
	if b.visibleTopics, err = regexp.Compile("^(?:" + strings.Join(patterns, "|") + ")$"); err != nil {
		p.add(BadValue, visibleTopicsKey, visibleTopicsKey+": expected topic names or regular expressions, such as .* for all topics: "+err.Error())
	}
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
